import { describe, expect, it } from 'vitest';
import type { Block } from '../../../src/base/config-spec.ts';
import { checkDutyTagSize, dutySpecs } from '../../../src/duties/config.ts';
import { decodeConfig } from '../../support/decode-config.ts';

/** The checked duties that a file with this `duties` object states. */
function specs(duties: object) {
  const [entry] = decodeConfig('c.json', JSON.stringify({ duties }));
  return dutySpecs(entry?.value as ReadonlyMap<string, Block>, {
    host: { user: () => undefined },
    timeoutMs: 60_000,
    secretNames: [],
    probeIntervalMs: 5_000,
  });
}

function failureOf(duty: object, name = 'vip'): string {
  try {
    specs({ [name]: duty });
  } catch (error) {
    return (error as Error).message;
  }
  return 'no error';
}

describe('duties in a configuration file', () => {
  it('have every default filled in, and need no program', () => {
    const rule = { name: 'vip', count: 1, weight: 1, sticky: true, quorum: 0, graceMs: 50_000 };
    expect(specs({ vip: {} })).toEqual([{ rule, program: undefined }]);
  });

  it('accept every other option, and a program specified as for a handler', () => {
    const given = { count: 2, weight: 3, sticky: false, quorum: '50%', grace: '7s' };
    const [duty] = specs({ vip: { ...given, run: './vip.sh', timeout: '9s', directory: '/srv' } });
    expect(duty?.rule).toEqual({
      name: 'vip',
      count: 2,
      weight: 3,
      sticky: false,
      quorum: 0.5,
      graceMs: 7_000,
    });
    expect(duty?.program).toMatchObject({
      name: 'duty.vip',
      command: ['/bin/sh', '-c', './vip.sh'],
      timeoutMs: 9_000,
      directory: '/srv',
    });
  });

  it.each([
    [{ run: 'a', command: ['b'] }, "'duties.vip': give 'run' or 'command', not both"],
    [{ run: ' ' }, "'run' or 'command' is empty"],
    [{ timeout: '9s' }, "'timeout' needs a program: give 'run' or 'command' too"],
    [{ quorum: '100%' }, "'quorum' is 100%: write a percentage below 100, such as '50%' for more than half"],
    [{ quorum: 3 }, "'quorum' is 3: write a percentage"],
    [{ quorum: 'half' }, "'duties.vip.quorum' must be a count or a percentage"],
    [{ count: 0 }, "'duties.vip.count' is 0, but must be between 1 and 100"],
    [{ weight: 1.5 }, "'duties.vip.weight' must be a whole number"],
    [{ grace: '10ms' }, "'duties.vip.grace' is 10ms, but must be at least 2s"],
    [{ stikcy: true }, "unknown key 'stikcy', did you mean 'sticky'?"],
    [{ events: ['*'] }, "unknown key 'events'"],
    [{ run: 'x', user: 'nobody-here' }, "user 'nobody-here' does not exist"],
  ])('%j is rejected with an error message', (duty, text) => {
    expect(failureOf(duty)).toContain(text);
  });

  it('have names that fit into tags', () => {
    expect(failureOf({}, 'a,b')).toContain('the name of a duty must be 1 to 64 letters');
  });

  it('are rejected when a node that owned them all could not fit them into its tags', () => {
    const room = (tag: number) => () =>
      checkDutyTagSize(specs({ vip: {}, nightly: {} }), new Map([['big', 'x'.repeat(tag)]]), 5);
    expect(room(400)).not.toThrow();
    expect(room(440)).toThrow(/^The tags of the duties do not fit: .*512 bytes.*; use shorter duty names/);
  });
});
