import { expect, test } from 'vitest';
import { CONFIG_KEYS, specOf } from '../../../../src/agent/config/table/table.ts';
import { SECRET_VARIABLES } from '../../../../src/system/scripts/environment.ts';

test('no program inherits an environment variable that sets a secret key', () => {
  const names = CONFIG_KEYS.map(specOf).flatMap(({ masked, env }) => (masked && env ? [env] : []));
  expect(names).toContain('REEVE_RPC_AUTH');
  expect(SECRET_VARIABLES).toEqual(expect.arrayContaining(names));
});
