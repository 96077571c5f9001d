import { describe, expect, it } from 'vitest';
import type { Block } from '../../../../src/base/config-spec.ts';
import { checkDutyChecks, checkDutyTagSize, dutySpecs } from '../../../../src/features/duties/config.ts';
import { decodeConfig } from '../../../support/decode-config.ts';
import { rule } from './samples.ts';

/** The checked duties that a file with this `duties` object states. */
function specs(duties: object, recipes: object = {}) {
  const blocks = (key: string, value: object) =>
    decodeConfig('c.json', JSON.stringify({ [key]: value }))[0]?.value as ReadonlyMap<string, Block>;
  const sources = {
    host: { user: () => undefined },
    timeoutMs: 60_000,
    probeIntervalMs: 5_000,
  };
  return dutySpecs(blocks('duties', duties), sources, blocks('recipe_duties', recipes));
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
    const defaults = rule({ graceMs: 50_000, quorum: 0.5, isQuorumDefault: true });
    expect(specs({ vip: {} })).toEqual([{ rule: defaults, program: undefined }]);
  });

  it.each([{ run: './vip.sh' }, { voters: ['a', 'b', 'c'] }, { quorum: '0%' }])(
    'have no quorum with %j',
    (duty) => {
      expect(specs({ vip: duty })[0]?.rule.quorum).toBe(0);
    },
  );

  it('accept every other option, and a program specified as for a handler', () => {
    const given = { count: 2, weight: 3, sticky: false, quorum: '50%', grace: '7s' };
    const [duty] = specs({ vip: { ...given, run: './vip.sh', timeout: '9s', directory: '/srv' } });
    expect(duty?.rule).toMatchObject({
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
    [{ timeout: '9s' }, "'timeout' needs a program: also set 'run' or 'command'"],
    [{ quorum: '100%' }, "'quorum' is 100%: write a percentage below 100, such as '50%' for more than half"],
    [{ quorum: 3 }, "'quorum' is 3: write a percentage"],
    [{ quorum: 'half' }, "'duties.vip.quorum' must be a count or a percentage"],
    [{ count: 0 }, "'duties.vip.count' is 0, but must be between 1 and 100"],
    [{ weight: 1.5 }, "'duties.vip.weight' must be a whole number"],
    [{ grace: '10ms' }, "'duties.vip.grace' is 10ms, but must be at least 2s"],
    [{ lease: '500ms' }, "'duties.vip.lease' is 500ms, but must be at least 1s"],
    [{ lease: '11s' }, "'lease' is 11s, but must be at most 10s"],
    [{ voters: [...'abcdefghij'] }, "'voters' lists 10 members, but at most 9 are allowed"],
    [{ voters: ['a', 'b', 'a'] }, "'voters' lists 'a' twice"],
    [{ voters: ['a', ''] }, "'voters' contains an empty name"],
    [{ voters: ['a'], count: 2 }, 'voters grant the lease to only one member'],
    [{ verify: ' ' }, "'verify' is empty"],
    [{ rank: [] }, "'rank' is empty"],
    [{ rank: 3 }, "'duties.vip.rank' must be a shell command, or a list"],
    [{ rank: 'x', sticky: false }, "'rank' cannot be combined with 'sticky': false"],
    [{ verify_interval: '1s' }, "'verify_interval' has no effect without 'verify'"],
    [{ stikcy: true }, "unknown key 'stikcy', did you mean 'sticky'?"],
    [{ events: ['*'] }, "unknown key 'events'"],
    [{ run: 'x', user: 'nobody-here' }, "user 'nobody-here' does not exist"],
  ])('%j is rejected with an error message', (duty, text) => {
    expect(failureOf(duty)).toContain(text);
  });

  it('get a lease of 2s and sorted voters when only voters are given', () => {
    expect(specs({ vip: { voters: ['b', 'a'] } })[0]?.rule).toMatchObject({
      leaseMs: 2_000,
      voters: ['a', 'b'],
    });
  });

  it('run verify and rank in the directory of the duty', () => {
    const [duty] = specs({ vip: { run: 'a', verify: 'b c', rank: ['d', 'e'], directory: '/srv' } });
    const shared = { directory: '/srv', timeoutMs: 10_000 };
    expect(duty).toMatchObject({
      verify: { intervalMs: 5_000, program: { command: ['/bin/sh', '-c', 'b c'], ...shared } },
      rank: { command: ['d', 'e'], ...shared },
    });
  });

  it('are rejected when they name an unknown check', () => {
    const duties = specs({ vip: { checks: ['haprxy'] } });
    expect(() => checkDutyChecks(duties, ['haproxy'])).toThrow(
      /no check named 'haprxy'.*Did you mean 'haproxy'/,
    );
    expect(() => checkDutyChecks(duties, ['haprxy'])).not.toThrow();
  });

  it('have names that fit into tags', () => {
    expect(failureOf({}, 'a,b')).toContain('the name of a duty must be 1 to 64 letters');
  });

  it('are rejected when a node that owned them all could not fit them into its tags', () => {
    const room = (tag: number) => () =>
      checkDutyTagSize(specs({ vip: {}, nightly: {} }), new Map([['big', 'x'.repeat(tag)]]), 5);
    expect(room(400)).not.toThrow();
    expect(room(440)).toThrow(
      /^The tags that announce the duties are too large: .*512 bytes.*; use shorter duty names/,
    );
  });
});

describe('a duty that a recipe defines', () => {
  const environment = { set: { PORT: '6379' } };
  const recipes = { db: { command: ['recipe'], rank: ['rank'], voters: ['a'], checks: ['up'], environment } };

  it('needs no entry in duties', () => {
    expect(specs({}, recipes)).toMatchObject([{ rule: { name: 'db', hasRank: true } }]);
  });

  it('keeps its protections when duties defines the same name', () => {
    const own = {
      run: 'mine',
      environment: {},
      voters: [],
      checks: ['disk'],
      count: 2,
      sticky: false,
      weight: 4,
    };
    const [duty] = specs({ db: own }, recipes);
    expect(duty).toMatchObject({
      rule: { voters: ['a'], checks: ['up', 'disk'], count: 1, sticky: true, weight: 4 },
      program: { command: ['recipe'] },
      additionalProgram: { shown: 'mine' },
    });
    expect(duty?.rank?.environment.set.get('PORT')).toBe('6379');
  });

  it('takes program settings from an entry in duties that has no program', () => {
    const [duty] = specs({ db: { timeout: '3s', environment: { set: { A: 'b' } } } }, recipes);
    expect(duty?.program?.timeoutMs).toBe(3_000);
    expect([...(duty?.program?.environment.set.keys() ?? [])]).toEqual(['PORT', 'A']);
  });

  it('rejects a second rank command', () => {
    expect(() => specs({ db: { rank: 'true' } }, recipes)).toThrow("its recipe already defines 'rank'");
  });
});
