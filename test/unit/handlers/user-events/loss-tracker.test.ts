import { describe, expect, it, vi } from 'vitest';
import { eventJson } from '../../../../src/events/json.ts';
import { UserDelivery } from '../../../../src/handlers/user-events/delivery.ts';
import { MAX_LOST_NAMES } from '../../../../src/handlers/user-events/lost.ts';
import { MAX_LISTED_EVENTS } from '../../../../src/handlers/user-events/lost-list.ts';
import { virtualHost } from '../../../support/platform.ts';
import { user } from '../../events/samples.ts';

const [OK, FAILED] = [{ ok: true }, { ok: false, exit: 'exit status 3' }];
const DAY_MS = 24 * 3_600_000;
const purge = (ltime: number, key = `k${ltime}`, more = {}) =>
  user('purge', ltime, { payload: Buffer.from(key), coalesce: false, ...more });

function handler(more = {}) {
  const jobs = [];
  const spec = { name: 'h', kind: 'classic', filters: [{ type: '*' }], skipStale: false, ...more };
  return { spec, jobs, enqueue: (job) => jobs.push(job) };
}

/** Starts a process in virtual time, on a disk that holds the file of release 1.1.0 and the journal. */
function start(spec = {}, disk = { newest: undefined, journal: [] }, isRestarted = false) {
  const { spawn, pass } = virtualHost();
  const { clock } = spawn();
  const h = handler(spec);
  const written = { bytes: 0 };
  const stored = (json) => {
    written.bytes += JSON.stringify(json ?? '').length;
    return json && JSON.parse(JSON.stringify(json));
  };
  const open = ({ parse, current }) => ({
    initial: disk.newest && parse(disk.newest),
    save: () => Object.assign(disk, { newest: stored(current(false)) }),
  });
  let all = () => [];
  const journal = {
    load: (records) => {
      all = records;
      return disk.journal;
    },
    save: async (record) => disk.journal.push(stored(record)),
    rewrite: async () => Object.assign(disk, { journal: stored(all()) }),
  };
  const stores = { hasDirectory: true, isRestarted, open };
  const users = new UserDelivery({ clock, log: vi.fn() }, { stores, journal });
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

  it.each([true, false])('stays listed beyond the limit on names (skip_stale: %s)', (skipStale) => {
    const agent = start({ skipStale });
    for (let at = 0; at <= MAX_LOST_NAMES; at += 1) agent.run({ ...purge(at + 1), name: `e${at}` }, FAILED);
    expect(agent.next().lost()[0]).toBe('failed k1');
  });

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

describe('a missed event', () => {
  it.each([
    [{}, 0, ['missed k1', 'missed k2']],
    [{ skipStale: true }, 0, ['', 'missed k2']],
    [{ catchUp: true }, 2, ['', '']],
    [{ catchUp: true, skipStale: true }, 1, ['', '']],
    [{ kind: 'script' }, 0, ['', '']],
  ])('for the handler %j causes %i runs', async (spec, runs, lost) => {
    const agent = start(spec);
    for (const event of [purge(1, 'k1', { stale: true }), purge(2)]) agent.users.missed(event, false);
    for (const { settled } of agent.h.jobs) settled(OK);
    await agent.pass(1_000);
    expect([agent.h.jobs.length, agent.next().lost()]).toEqual([runs, lost]);
  });
});

describe('the file that release 1.1.0 reads', () => {
  it('has no overtaken event, and only causes that the release knows', async () => {
    const agent = start();
    agent.run(purge(42), FAILED);
    agent.run(purge(43), OK);
    expect(agent.disk.newest).toBeUndefined();
    agent.users.missed(purge(44), false);
    await agent.pass(1_000);
    expect(agent.disk.newest.events).toMatchObject([{ cause: 'dropped', event: { payload: 'k44' } }]);
  });

  it('decides which event is the newest after the next upgrade', () => {
    const agent = start();
    agent.run(purge(42), FAILED);
    agent.disk.newest = undefined;
    expect(agent.next().lost()).toEqual(['failed k42', '']);
  });

  it.each([
    [0, ['', 'failed k3', 2]],
    [DAY_MS, ['', '']],
  ])('is adopted once with its count, unless it has expired (age: %i ms)', (age, lost) => {
    const at = start().clock.wall() - age;
    const events = [{ handler: 'h', event: eventJson(purge(3)), cause: 'failed', at, earlier: 2 }];
    const agent = start({}, { newest: { events }, journal: [] });
    expect([agent.lost(), agent.next().lost()]).toEqual([lost, lost]);
  });
});
