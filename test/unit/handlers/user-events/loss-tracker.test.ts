import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { eventJson } from '../../../../src/events/json.ts';
import { lossProblems } from '../../../../src/handlers/operator/lost-warnings.ts';
import { UserDelivery } from '../../../../src/handlers/user-events/delivery.ts';
import { MAX_LISTED_EVENTS, MAX_LOST_NAMES } from '../../../../src/handlers/user-events/lost.ts';
import { LostList } from '../../../../src/handlers/user-events/lost-list.ts';
import { virtualHost } from '../../../support/platform.ts';
import { user } from '../../events/samples.ts';
import { emptyDisk, storageOn } from './loss-storage.ts';

const [OK, FAILED] = [{ ok: true }, { ok: false, exit: 'exit status 3' }];
const DAY_MS = 24 * 3_600_000;
const purge = (ltime: number, key = `k${ltime}`, more = {}) =>
  user('purge', ltime, { payload: Buffer.from(key), coalesce: false, ...more });

function handler(more = {}) {
  const jobs = [];
  const spec = { name: 'h', kind: 'classic', filters: [{ type: '*' }], skipStale: false, ...more };
  return { spec, jobs, enqueue: (job) => jobs.push(job) };
}

/** Starts a process in virtual time. */
function start(spec = {}, disk = emptyDisk(), isRestarted = false) {
  const { spawn, pass } = virtualHost();
  const { clock } = spawn();
  const h = handler(spec);
  const { storage, written } = storageOn(disk, isRestarted);
  const users = new UserDelivery({ clock, log: vi.fn() }, storage);
  users.configure([h], () => true);
  const text = (losses) => losses.map(({ cause, event }) => `${cause} ${event.payload}`).join();
  return {
    ...{ users, h, clock, pass, disk, written },
    run(event, outcome) {
      users.event(event, false);
      h.jobs.at(-1).settled(outcome);
    },
    /** The overtaken events, the newest ones, and the counts. */
    lost() {
      const { newest, overtaken, unlisted } = users.losses.report(h);
      return [text(overtaken), text(newest), ...unlisted.values()];
    },
    next(runs = [], nextSpec = spec, isRestart = false) {
      const agent = start(nextSpec, structuredClone(disk), isRestart);
      agent.users.losses.adopt(agent.h, runs);
      return agent;
    },
  };
}

function okRun({ clock }, event) {
  const started = new Date(clock.wall()).toISOString();
  return { handler: 'h', cause: 'event', state: 'ok', started, content: JSON.stringify(eventJson(event)) };
}

describe("a named handler's lost event", () => {
  it('outlasts other successes, a day and a crash, until its payload succeeds', async () => {
    const agent = start();
    agent.run(purge(1), FAILED);
    agent.run(purge(2), OK);
    agent.run(purge(3), undefined);
    await agent.pass(2 * DAY_MS);
    const next = agent.next();
    expect([agent.lost(), next.lost()]).toEqual(Array(2).fill(['failed k1', 'dropped k3']));
    next.run(purge(4, 'k1'), OK);
    next.run(purge(5, 'k3'), OK);
    expect([next.lost(), JSON.stringify(next.disk)]).toEqual([['', ''], expect.not.stringContaining('k1')]);
  });

  it('is not ended by an earlier run of its payload, but by one after a reset of the clock', () => {
    const agent = start();
    agent.users.event(purge(5, 'k'), false);
    agent.run(purge(6, 'k'), undefined);
    agent.h.jobs[0].settled(OK);
    expect(agent.lost()).toEqual(['', 'dropped k']);
    agent.run(purge(1, 'k'), OK);
    expect(agent.lost()).toEqual(['', '']);
  });

  it('is replaced by a newer one with skip_stale, also once that key is set', () => {
    const agent = start();
    for (const ltime of [1, 2]) agent.run(purge(ltime), FAILED);
    const next = agent.next([], { skipStale: true });
    expect(next.lost()).toEqual(['', 'failed k2']);
    next.run(purge(3), FAILED);
    expect(next.lost()).toEqual(['', 'failed k3']);
    next.run(purge(4), OK);
    expect(next.next().lost()).toEqual(['', '']);
  });

  it.each([true, false])(
    'stays the newest of its name beyond the limit on names (skip_stale: %s)',
    (skipStale) => {
      const agent = start({ skipStale });
      for (let at = 0; at <= MAX_LOST_NAMES; at += 1) agent.run({ ...purge(at + 1), name: `e${at}` }, FAILED);
      expect(agent.next().lost()).toEqual(['', expect.stringMatching(/^failed k1,/)]);
    },
  );

  it('passes to a renamed handler', () => {
    const agent = start();
    for (const ltime of [1, 2]) agent.run(purge(ltime), FAILED);
    expect(agent.next([], { name: 'renamed' }).lost()).toEqual(['failed k1', 'failed k2']);
  });

  it.each([
    ['events', MAX_LISTED_EVENTS, 1],
    ['bytes', 64, 8_180],
  ])('is only counted beyond the limit on %s, unless it is the newest', async (_, fitting, bytes) => {
    const agent = start();
    for (let at = 1; at <= fitting + 3; at += 1) agent.users.event(purge(at, `${at}`.padEnd(bytes)), false);
    await agent.pass(1_000);
    const next = agent.next();
    const { newest, overtaken, unlisted } = next.users.losses.report(next.h);
    expect([overtaken.length, newest[0].event.ltime, unlisted.get('purge')]).toEqual([
      fitting,
      fitting + 3,
      2,
    ]);
    next.users.losses.dismiss(next.h, () => true);
    expect(next.next().lost()).toEqual(['', '']);
  });
});

describe('a queued event', () => {
  it('is in the journal before the snapshot has it, and is lost after a crash but not after a restart', async () => {
    const agent = start();
    for (const ltime of [1, 2]) agent.users.event(purge(ltime), false);
    const journaled = agent.users.losses.journaled();
    await agent.pass(1);
    await journaled;
    expect(agent.next().lost().join()).toContain('interrupted k1,interrupted k2');
    expect(agent.next([], {}, true).lost()).toEqual(['', '']);
  });

  it('is not lost if the run history shows its success', async () => {
    const agent = start();
    agent.users.event(purge(1), false);
    await agent.pass(1_000);
    expect(agent.next([okRun(agent, purge(1))]).lost()).toEqual(['', '']);
  });

  it('overtakes a saved loss even if a crash follows at once', async () => {
    const agent = start();
    agent.run(purge(42), FAILED);
    agent.users.event(purge(43), false);
    await agent.pass(1);
    expect(agent.next().lost()).toEqual(['failed k42', 'interrupted k43']);
    expect(agent.next([okRun(agent, purge(43))]).lost()).toEqual(['failed k42', '']);
  });

  it('is overtaken after a crash if a later one has succeeded meanwhile', async () => {
    const agent = start();
    agent.users.event(purge(42), false);
    await agent.pass(1_000);
    agent.run(purge(43), OK);
    await agent.pass(1_000);
    expect(agent.next().lost()).toEqual(['interrupted k42', '']);
  });

  it('is listed after a crash once the backlog has shrunk to the limit', async () => {
    const agent = start();
    for (let at = 1; at <= MAX_LISTED_EVENTS + 5; at += 1) agent.users.event(purge(at), false);
    await agent.pass(1_000);
    for (const { settled } of agent.h.jobs.slice(0, MAX_LISTED_EVENTS + 2)) settled(OK);
    await agent.pass(1_000);
    expect(agent.next().lost()).toEqual(['interrupted k1027,interrupted k1028', 'interrupted k1029']);
  });

  it('is saved without a look at the other events, even those of its own handler', async () => {
    const agent = start();
    for (let at = 1; at <= 400; at += 1) agent.users.event(purge(at), false);
    for (const { settled } of agent.h.jobs.slice(0, 200)) settled(FAILED);
    await agent.pass(1_000);
    const find = vi.spyOn(LostList.prototype, 'find');
    const walk = vi.spyOn(LostList.prototype, 'losses', 'get');
    onTestFinished(() => void vi.restoreAllMocks());
    agent.run({ ...purge(401), name: 'other' }, OK);
    await agent.pass(1_000);
    expect(find.mock.calls.length).toBeLessThan(10);
    expect(walk).not.toHaveBeenCalled();
  });

  it('causes a sync only if it lasts, or overtakes a loss', async () => {
    const agent = start();
    const syncs = [OK, FAILED, OK, OK].map((outcome, at) => {
      agent.run(purge(at + 1), outcome);
      return agent.written.syncs;
    });
    expect(syncs).toEqual([0, 1, 2, 2]);
  });

  it('is written once, however long the backlog lasts', async () => {
    const agent = start();
    for (let at = 1; at <= 500; at += 1) agent.users.event(purge(at, `${at}`.padEnd(400)), false);
    for (const { settled } of agent.h.jobs) {
      await agent.pass(300);
      settled(OK);
    }
    expect(agent.written.bytes).toBeLessThan(500 * 600);
    expect(agent.next().lost()).toEqual(['', '']);
  });
});

const ENTRY = { kind: 'script', filters: [{ type: 'user', name: 'purge' }] };

describe('a missed event', () => {
  it.each([
    [{}, 'missed', 'stopped', 0, ['missed k1', 'missed k2']],
    [{}, 'event', 'stopped', 0, ['missed k1', 'missed k2']],
    [{ skipStale: true }, 'missed', 'stopped', 0, ['', 'missed k2']],
    [{ catchUp: true }, 'missed', 'stopped', 2, ['', '']],
    [{ catchUp: true }, 'event', 'late', 2, ['', '']],
    [{ catchUp: true, skipStale: true }, 'missed', 'stopped', 1, ['', '']],
    [{ ignoresMissed: true }, 'missed', 'stopped', 0, ['', '']],
    [{ ignoresMissed: true }, 'event', 'stopped', 0, ['', '']],
    [{ ignoresMissed: true }, 'event', 'late', 0, ['missed k1', 'missed k2']],
    [{ kind: 'script' }, 'missed', 'stopped', 0, ['', '']],
    [ENTRY, 'missed', 'stopped', 0, ['', 'missed k2']],
    [ENTRY, 'event', 'stopped', 2, ['', '']],
  ])('for the handler %j, given to %s as %s, causes %i runs', async (spec, method, missed, runs, lost) => {
    const agent = start(spec);
    for (const event of [purge(1, 'k1', { stale: true, missed }), purge(2, 'k2', { missed })])
      agent.users[method](event, false);
    for (const { settled } of agent.h.jobs) settled(OK);
    await agent.pass(1_000);
    expect([agent.h.jobs.length, agent.next().lost()]).toEqual([runs, lost]);
  });

  it('of an entry is no longer reported after the next success', () => {
    const agent = start(ENTRY);
    agent.users.missed(purge(1, 'k1', { missed: 'stopped' }), false);
    agent.run(purge(2), OK);
    expect(agent.lost()).toEqual(['', '']);
  });
});

describe('a gap', () => {
  const warnings = ({ users, h }) =>
    lossProblems('h', h.spec, users.losses.report(h)).map(({ text }) => text);
  const WARNING = "handler 'h' has missed user events ('purge') that its peers no longer have";

  function withGap(spec = {}, more = {}) {
    const agent = start(spec);
    agent.users.gap({ name: 'purge', ltime: 5, reason: 'stopped', isStale: false, ...more });
    return agent;
  }

  it.each([
    [{}, {}, true],
    [{}, { isStale: true }, true],
    [{ skipStale: true }, {}, true],
    [{ skipStale: true }, { isStale: true }, false],
    [{ ignoresMissed: true }, {}, false],
    [{ ignoresMissed: true }, { reason: 'late' }, true],
    [ENTRY, {}, true],
    [ENTRY, { name: 'other' }, false],
    [{ kind: 'script' }, {}, false],
  ])('for the handler %j with %j warns, also after a crash: %s', async (spec, more, warns) => {
    const agent = withGap(spec, more);
    await agent.pass(1);
    expect(warnings(agent.next())).toEqual(warns ? [WARNING] : []);
  });

  it.each([
    ['ends when its event arrives', {}, (agent) => agent.run(purge(5), OK), []],
    ['outlasts a later event', {}, (agent) => agent.run(purge(6), OK), [WARNING]],
    [
      'ends with a later coalesced event',
      {},
      (agent) => agent.run(purge(6, 'k', { coalesce: true }), OK),
      [],
    ],
    ['ends with a later event with skip_stale', { skipStale: true }, (agent) => agent.run(purge(6), OK), []],
    [
      'outlasts an earlier event with skip_stale',
      { skipStale: true },
      (agent) => agent.run(purge(4), OK),
      [WARNING],
    ],
    ['can be dismissed', {}, ({ users, h }) => users.losses.dismiss(h, (name) => name === 'purge'), []],
    ['of an entry ends after a day', ENTRY, (agent) => agent.pass(DAY_MS), []],
  ])('%s', async (_, spec, act, expected) => {
    const agent = withGap(spec);
    await act(agent);
    expect(warnings(agent)).toEqual(expected);
    await agent.pass(1_000);
    if (spec !== ENTRY) expect(warnings(agent.next())).toEqual(expected);
  });
});

it('warns about a limited number of names, and counts the others', () => {
  const agent = start();
  for (let at = 1; at <= MAX_LOST_NAMES + 2; at += 1) agent.run({ ...purge(at), name: `e${at}` }, FAILED);
  const problems = lossProblems('h', agent.h.spec, agent.users.losses.report(agent.h));
  expect(problems.slice(MAX_LOST_NAMES)).toMatchObject([{ text: expect.stringContaining('2 more names') }]);
  expect(problems[0].next).toContain('sending it again repairs every host');
});

describe('the file of an earlier release', () => {
  const saved = (event, more = {}) => {
    const at = start().clock.wall();
    return { events: [{ handler: 'h', event: eventJson(event), cause: 'failed', at, ...more }] };
  };

  it.each([
    [0, ['', 'failed k3', 2]],
    [DAY_MS, ['', '']],
  ])('is migrated once with its count, unless it has expired (age: %i ms)', async (age, lost) => {
    const old = saved(purge(3), { at: start().clock.wall() - age, earlier: 2 });
    const agent = start({}, { old, journal: [] });
    expect([agent.lost(), agent.next().lost()]).toEqual([lost, lost]);
    await agent.pass(1);
    expect([agent.disk.old, agent.next().lost()]).toEqual([undefined, lost]);
  });

  it("keeps an entry's count of events without a payload", () => {
    const agent = start({ kind: 'script' }, { old: saved(purge(3, ''), { earlier: 2 }), journal: [] });
    expect(agent.users.losses.report(agent.h).newest).toMatchObject([{ earlier: 2 }]);
  });

  it('decides which event in the journal of release 2.0.0 is the newest, but not its cause', () => {
    const added = [1, 2].map((id) => ({
      id,
      at: 1,
      cause: 'missed',
      name: 'purge',
      ltime: id,
      payload: `k${id}`,
    }));
    const lost = (old) => start({}, { old, journal: [{ id: 1, handler: 'h', added }] }).lost();
    expect(lost(saved(purge(2), { at: 1, lasting: true, earlier: 1 }))).toEqual(['missed k1', 'missed k2']);
    expect(lost(undefined)).toEqual(['missed k1,missed k2', '']);
  });

  it('stays until the journal has been saved', async () => {
    const agent = start({}, { old: saved(purge(3)), journal: [], failure: 'full' });
    await agent.pass(1_000);
    expect(agent.disk.old).toBeDefined();
    agent.disk.failure = undefined;
    agent.run(purge(4), OK);
    await agent.pass(1_000);
    expect(agent.disk.old).toBeUndefined();
  });
});

it('ends a loss with skip_stale when the winner of its tie succeeds, so that a rerun cannot undo the winner', () => {
  const agent = start({ skipStale: true });
  agent.run(purge(1, 'v9'), FAILED);
  expect(agent.lost()).toEqual(['', 'failed v9']);
  agent.run(purge(1, 'v10'), OK);
  expect(agent.lost()).toEqual(['', '']);
});
