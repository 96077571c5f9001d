import { expect, it } from 'vitest';
import { programEnvironment } from '../../../../src/system/scripts/environment.ts';

it.each(['REEVE_JOIN_TOKEN', 'REEVE_JOIN_TOKEN_FILE', 'REEVE_EVENT_STALE', 'REEVE_EVENT_CATCH_UP'])(
  'a script does not inherit %s',
  (name) => {
    const source = { inherited: { [name]: '1', HARMLESS: '1' }, self: { name: 'a', tags: new Map() } };
    const variables = programEnvironment(source, { rule: { set: new Map() }, about: [] });
    expect([variables[name], variables['HARMLESS']]).toEqual([undefined, '1']);
  },
);
