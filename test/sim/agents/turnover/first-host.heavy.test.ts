import { describe, expect, it, vi } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor } from '../faults.ts';
import { Fleet, liveOn, NEVER } from './fleet.ts';

const MINUTE_MS = 60_000;
const STATELESS = { state_dir: '' };

/** The host `first` at 10.0.0.1, and two hosts that have joined by its address. */
async function cluster(config = {}, joinerConfig = {}) {
  const fleet = new Fleet(config);
  const first = await fleet.add(1, 'first');
  const [a, b] = [await fleet.add(2, 'a', 1, joinerConfig), await fleet.add(3, 'b', 1, joinerConfig)];
  await fleet.pass(5_000);
  const remove = async (how) => {
    if (how === 'leave') first.leave();
    else if (how.startsWith('stop')) first.stop(NEVER);
    else first.crash(NEVER);
    await fleet.pass(MINUTE_MS);
    if (how.endsWith('force-leave')) void a.agent.backend.forceLeave('first', true);
    await fleet.pass(5_000);
  };
  /** Gives the first host's address to a member of another cluster, which is never seen alone. */
  const reuseAddress = async (name) => {
    cutFor(fleet.stage, 5_000, separate(addressesOf([a, b])));
    await fleet.add(9, 'staging');
    return fleet.add(1, name, 9);
  };
  return { fleet, first, a, b, remove, reuseAddress };
}

/** Collects the names of the user events that agents deliver if they start from now on. */
function userEventsAfterStart(fleet) {
  const names = [];
  const record = async ({ running }) => {
    for await (const event of running.cluster.subscribe({ capacity: 1_024 }))
      if (event.type === 'user') names.push(event.name);
  };
  fleet.stage.workloads.push({ onStart: (agent) => void record(agent) });
  return names;
}

const REMOVALS = ['leave', 'stop', 'kill', 'kill and force-leave'];

describe("a cluster that gets the first host's address", () => {
  it.each([...REMOVALS.map((how) => [how, 'other']), ['leave', 'first'], ['stop', 'first']])(
    'stays separate after a %s, under the name %s, also across restarts',
    async (how, name) => {
      const { fleet, a, b, remove, reuseAddress } = await cluster();
      await remove(how);
      const other = await reuseAddress(name);
      await fleet.pass(5 * MINUTE_MS);
      expect(fleet.lines.filter((line) => /^a WARN Not joining: .* another cluster/.test(line))).toEqual([
        expect.stringMatching(
          /rebuilt first host, run 'sudo reeve join -force 10.0.0.1:7946'.*remove 'retry_join'/,
        ),
      ]);
      for (const restart of [() => a.stop(1_000), () => a.crash(1_000), () => a.restart()]) {
        restart();
        await fleet.pass(MINUTE_MS);
      }
      expect([a, b, other].map(liveOn)).toEqual(['a,b', 'a,b', `${name},staging`]);
    },
  );

  it('stays separate under the name of a host whose stop has expired', async () => {
    const { fleet, a, remove, reuseAddress } = await cluster({ tombstone_timeout: '2m' });
    await remove('stop');
    await reuseAddress('first');
    await fleet.pass(10 * MINUTE_MS);
    a.crash(1_000);
    await fleet.pass(2 * MINUTE_MS);
    expect(liveOn(a)).toBe('a,b');
  });

  it('stays separate if the saved peers answer only after the first join has failed', async () => {
    const { fleet, a, remove, reuseAddress } = await cluster();
    await remove('leave');
    cutFor(fleet.stage, 18_000, separate(addressesOf([a])));
    a.crash(1_000);
    await fleet.pass(22_000);
    await reuseAddress('other');
    await fleet.pass(2 * MINUTE_MS);
    expect(liveOn(a)).toBe('a,b');
  });

  it('is refused by a lone agent only until another agent has that address', async () => {
    const { fleet, a, b, remove, reuseAddress } = await cluster();
    await remove('leave');
    const other = await reuseAddress('other');
    await fleet.pass(MINUTE_MS);
    b.leave();
    await fleet.pass(5 * MINUTE_MS);
    expect(liveOn(a)).toBe('a');
    other.leave();
    await fleet.pass(MINUTE_MS);
    await fleet.add(1, 'new');
    await fleet.pass(MINUTE_MS);
    expect(liveOn(a)).toBe('a,new');
  });

  it('is joined by an agent that was already alone', async () => {
    const { fleet, a, b, remove, reuseAddress } = await cluster({}, { retry_interval: '5m' });
    b.leave();
    await remove('leave');
    await fleet.pass(10 * MINUTE_MS);
    await reuseAddress('other');
    await fleet.pass(6 * MINUTE_MS);
    expect(liveOn(a)).toBe('a,other,staging');
  });

  it('is merged if the saved address is a different one', async () => {
    const { fleet, a, remove, reuseAddress } = await cluster();
    await remove('leave');
    await reuseAddress('other');
    await fleet.pass(MINUTE_MS);
    void a.agent.running.cluster.reach(['10.0.0.1'], '10.0.0.200');
    await fleet.pass(MINUTE_MS);
    expect(liveOn(a)).toBe('a,b,other,staging');
  });

  it.each([
    ['an anchor', { anchors: ['10.0.0.1'] }],
    ['one of several addresses', { retry_join: ['10.0.0.1', '10.0.0.200'] }],
  ])('is merged if the address is %s', async (_title, config) => {
    const { fleet, a, remove, reuseAddress } = await cluster({}, config);
    await remove('leave');
    await reuseAddress('other');
    await fleet.pass(2 * MINUTE_MS);
    expect(liveOn(a)).toBe('a,b,other,staging');
  });
});

describe('a first host that has left', () => {
  const KEYED = { encrypt_key: Buffer.alloc(32, 1).toString('base64') };
  it.each([
    ['a key', KEYED, {}],
    ['no key', {}, {}],
    ['a key, and several saved addresses', KEYED, { retry_join: ['10.0.0.1', '10.0.0.200'] }],
  ])('stays out after a boot until it joins, with %s', async (_title, config, joinerConfig) => {
    const { fleet, first, a, remove } = await cluster(config, joinerConfig);
    await remove('leave');
    const booted = await fleet.add(1, 'first', undefined, {}, first);
    await fleet.pass(2 * MINUTE_MS);
    a.crash(1_000);
    await fleet.pass(2 * MINUTE_MS);
    expect([a, booted].map(liveOn)).toEqual(['a,b', 'first']);
    void booted.agent.running.join(['10.0.0.2'], false);
    await fleet.pass(5_000);
    expect(liveOn(a)).toBe('a,b,first');
  });
});

describe('a reinstalled first host', () => {
  const rows = REMOVALS.flatMap((how) =>
    ['first', 'new'].flatMap((name) => [{}, STATELESS].map((config) => [how, name, config])),
  );
  it.each(rows)('is found after a %s, under the name %s, with %j', async (how, name, config) => {
    const { fleet, a, b, remove } = await cluster(config);
    await remove(how);
    const host = await fleet.add(1, name);
    await fleet.pass(MINUTE_MS);
    expect([a, b, host].map(liveOn)).toEqual(Array(3).fill(`a,b,${name}`));
  });

  it('is found if a stopped member without a state directory has joined it first', async () => {
    const { fleet, a, b, remove } = await cluster(STATELESS);
    const c = await fleet.add(4, 'c', 1);
    await remove('leave');
    a.stop(NEVER);
    await fleet.pass(MINUTE_MS);
    cutFor(fleet.stage, 5_000, separate(addressesOf([b, c])));
    await fleet.add(1, 'new');
    a.start();
    await fleet.pass(MINUTE_MS);
    expect(liveOn(b)).toBe('a,b,c,new');
  });
});

describe('a restarted host', () => {
  it('joins the member that has its join address within 7 s if its saved peers are gone', async () => {
    const { fleet, a, b, remove } = await cluster();
    a.stop(NEVER);
    await fleet.add(4, 'c', 1);
    await remove('leave');
    await fleet.add(1, 'd', 4);
    b.leave();
    await fleet.pass(MINUTE_MS);
    a.start();
    await fleet.pass(7_000);
    expect(liveOn(a)).toBe('a,c,d');
  });

  it.each([
    ['gives up if it stays alone', true],
    ['keeps running with a peer', false],
  ])('with retry_max_attempts %s', async (_title, isAlone) => {
    const { fleet, a, b, remove } = await cluster({}, { retry_max_attempts: 1 });
    await remove('leave');
    if (isAlone) b.crash(NEVER);
    a.crash(1_000);
    await fleet.pass(2 * MINUTE_MS);
    expect(fleet.lines.some((line) => line.startsWith('a ERR maximum retry join'))).toBe(isAlone);
    expect(fleet.lines.some((line) => line.startsWith('a WARN Join failed'))).toBe(isAlone);
  });

  it.each([true, false])(
    'with replay_on_join %s gets the events that it has missed, or not',
    async (replay) => {
      const { fleet, first, a } = await cluster({}, { replay_on_join: replay });
      a.stop(NEVER);
      await fleet.pass(MINUTE_MS);
      first.agent.running.cluster.userEvent('deploy');
      await fleet.pass(MINUTE_MS);
      const names = userEventsAfterStart(fleet);
      a.start();
      await fleet.pass(MINUTE_MS);
      expect(names).toEqual(replay ? ['deploy'] : []);
    },
  );

  it('with replay_on_join does not repeat an old event if it rejoins through a saved peer', async () => {
    const { fleet, a, b, remove } = await cluster({}, { replay_on_join: true, retry_interval: '1h' });
    await remove('leave');
    b.agent.running.cluster.userEvent('reboot');
    await fleet.pass(MINUTE_MS);
    a.stop(NEVER);
    await fleet.pass(MINUTE_MS);
    const names = userEventsAfterStart(fleet);
    cutFor(fleet.stage, 30_000, separate(addressesOf([a])));
    a.start();
    await fleet.pass(2 * MINUTE_MS);
    expect([liveOn(a), names]).toEqual(['a,b', []]);
  });
});

describe('a new host that meets another new host before its join addresses answer', () => {
  async function newPair(config = {}) {
    const fleet = new Fleet();
    const main = await fleet.add(9, 'main');
    main.agent.running.cluster.userEvent('old');
    await fleet.pass(MINUTE_MS);
    const joins = { retry_join: ['10.0.0.1', '10.0.0.200'], retry_max_attempts: 2, ...config };
    const a = await fleet.add(2, 'a', undefined, joins);
    const names = [];
    void (async () => {
      for await (const event of a.agent.running.cluster.subscribe({ capacity: 1_024 }))
        if (event.type === 'user') names.push(event.name);
    })();
    await fleet.add(3, 'b', 2);
    await fleet.pass(2 * MINUTE_MS);
    const startSeed = async () => {
      cutFor(fleet.stage, 5_000, separate(addressesOf([a])));
      await fleet.add(1, 'seed', 9, { replay_on_join: true });
      await fleet.pass(MINUTE_MS);
    };
    return { fleet, main, a, names, startSeed };
  }

  it('waits silently', async () => {
    const { fleet, a } = await newPair();
    fleet.lines.length = 0;
    await fleet.pass(10 * MINUTE_MS);
    expect([liveOn(a), fleet.lines]).toEqual(['a,b', []]);
  });

  it.each([
    [false, ['new']],
    [true, ['old', 'new']],
  ])("with replay_on_join %s runs these of the cluster's events: %s", async (replay, expected) => {
    const { fleet, main, a, names, startSeed } = await newPair({ replay_on_join: replay });
    await startSeed();
    main.agent.running.cluster.userEvent('new');
    await fleet.pass(MINUTE_MS);
    expect([liveOn(a), names]).toEqual(['a,b,main,seed', expected]);
  });

  it('stays separate from another cluster at a saved address', async () => {
    const { a, startSeed } = await newPair({ retry_join: ['10.0.0.1'] });
    await startSeed();
    expect(liveOn(a)).toBe('a,b');
  });

  it("stops its joins, which delay an operator's, once it has restarted with saved peers", async () => {
    const { fleet, a } = await newPair();
    a.crash(1_000);
    await fleet.pass(2 * MINUTE_MS);
    const join = vi.spyOn(a.agent.running.cluster, 'join');
    await fleet.pass(2 * MINUTE_MS);
    expect([liveOn(a), join.mock.calls]).toEqual(['a,b', []]);
  });

  it('joins only once, so it gets the events that were sent during a later split', async () => {
    const { fleet, main, a, names, startSeed } = await newPair();
    await startSeed();
    cutFor(fleet.stage, 5 * MINUTE_MS, separate(addressesOf([a])));
    await fleet.pass(2 * MINUTE_MS);
    main.agent.running.cluster.userEvent('missed');
    await fleet.pass(5 * MINUTE_MS);
    fleet.lines.length = 0;
    await fleet.pass(2 * MINUTE_MS);
    expect([names, fleet.lines]).toEqual([['missed'], []]);
  });
});

describe('a split cluster', () => {
  it.each([
    ['listed as failed', {}],
    ['reaped', { reconnect_timeout: '1m' }],
    ['reaped, without state directories', { reconnect_timeout: '1m', ...STATELESS }],
  ])('heals after the other half was %s', async (_title, config) => {
    const { fleet, first, a, b } = await cluster(config);
    await fleet.add(4, 'c', 1);
    cutFor(fleet.stage, 10 * MINUTE_MS, separate(addressesOf([a, b])));
    await fleet.pass(11 * MINUTE_MS);
    expect([first, a].map(liveOn)).toEqual(['a,b,c,first', 'a,b,c,first']);
  });

  it('heals if two hosts start together after the first host has forgotten them', async () => {
    const { fleet, first, a, b } = await cluster({ tombstone_timeout: '1m' });
    for (const host of [a, b]) host.stop(NEVER);
    await fleet.pass(MINUTE_MS);
    await fleet.add(4, 'c', 1);
    await fleet.pass(10 * MINUTE_MS);
    for (const host of [a, b]) host.start();
    await fleet.pass(MINUTE_MS);
    expect([first, a].map(liveOn)).toEqual(['a,b,c,first', 'a,b,c,first']);
  });

  it('heals after all hosts but the first have rebooted with new addresses', async () => {
    const { fleet, first, a, b } = await cluster();
    for (const host of [a, b]) host.stop(NEVER);
    await fleet.pass(20_000);
    for (const [index, old] of [a, b].entries()) {
      const host = await fleet.add(20 + index, old.name, 1, {}, old);
      await fleet.pass(MINUTE_MS);
      expect(liveOn(host)).toBe(liveOn(first));
    }
    expect(liveOn(first)).toBe('a,b,first');
  });
});

// A known limit (docs/protocol/departures.md): a node cannot share that it has reaped a failed member.
it('a failed host stays expected on a member that has not seen its successor at the same address', async () => {
  const { fleet, a, b, remove } = await cluster();
  await remove('kill');
  cutFor(fleet.stage, 2 * MINUTE_MS, separate(addressesOf([b])));
  (await fleet.add(1, 'successor', 2)).leave();
  await fleet.pass(5 * MINUTE_MS);
  const expected = ({ agent }) => agent.running.cluster.expectedBack().map(({ name }) => name);
  expect([liveOn(b), expected(a), expected(b)]).toEqual(['a,b', [], ['first']]);
});
