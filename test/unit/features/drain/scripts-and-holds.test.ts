import { describe, expect, it } from 'vitest';
import { awaitDuties } from '../../../../src/features/drain/maint-wait.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { featuresOf, simulatedAgents } from '../../agent/simulated.ts';

const EVENTS = ['member-join', 'member-update', 'member-leave', 'member-failed'];
const maint = (on: boolean) => ({ on, reason: '', by: 'anna', forMs: 0 });

describe('a drain beside a script', () => {
  async function drainBeside(handler: object, result: object) {
    const world = await simulatedAgents({ handlers: { lb: { events: EVENTS, ...handler } } }, {});
    const script = { result };
    for (const name of ['script', 'haproxy.sh'])
      world.scripts.set(name, () => ({ tookMs: 1, ...script.result }));
    await world.finish(world.hosts[1].call('maint-set', maint(true)));
    const wait = () => world.finish(world.hosts[1].call('maint-wait', { timeoutMs: 40_000 }));
    return { ...world, script, wait };
  }

  it.each([
    ['declares that it is a balancer', { command: ['script'], balancer: true }],
    ['is haproxy.sh', { command: ['haproxy.sh'] }],
  ])('that %s fails with the script, and succeeds after a sync', async (_what, handler) => {
    const { wait, script, hosts, finish } = await drainBeside(handler, { code: 1 });
    await expect(wait()).rejects.toThrow(/n1: handler 'lb' has failed .*handlers sync lb/);
    script.result = {};
    await finish(hosts[0].call('handler-sync', { name: 'lb' }));
    await expect(wait()).resolves.toEqual({ notes: [] });
  });

  it('waits while the script runs', async () => {
    const { hosts, finish, wait } = await drainBeside({ command: ['haproxy.sh'] }, { tookMs: 15_000 });
    await expect(finish(hosts[1].call('maint-wait', { timeoutMs: 10_000 }))).rejects.toThrow('is applying');
    await expect(wait()).resolves.toEqual({ notes: [] });
  });

  it.each([
    ['routes no requests', { command: ['script'] }],
    ['opts out', { command: ['haproxy.sh'], balancer: false }],
    ['selects other hosts', { command: ['haproxy.sh'], members: { tags: { role: 'db' } } }],
  ])('that %s ignores its failure', async (_what, handler) => {
    await expect((await drainBeside(handler, { code: 1 })).wait()).resolves.toEqual({ notes: [] });
  });

  it('that takes no updates is not confirmed', async () => {
    const { wait } = await drainBeside(
      { command: ['haproxy.sh'], events: ['member-join', 'member-leave'] },
      {},
    );
    await expect(wait()).rejects.toThrow('add member-update');
  });
});

describe('a guard', () => {
  const WEB = { tags: { role: 'web' } };
  const LB = {
    handlers: { lb: { kind: 'state', command: ['script'], members: { ...WEB, service: 'in' } } },
  };

  it('that keeps the last host listed is named after maint on, from any member', async () => {
    const { hosts, finish, pass } = await simulatedAgents(LB, WEB, WEB);
    await pass(20_000);
    const notesOn = async (host, node: string) =>
      (await finish(host.call('maint-kept', { node, service: '' }))).notes;
    await finish(hosts[1].call('maint-set', maint(true)));
    expect(await notesOn(hosts[1], 'n2')).toEqual([]);
    await pass(20_000);
    await finish(hosts[2].call('maint-set', maint(true)));
    const note = expect.stringMatching(/still gets requests: on n1, the guard 'allow_empty' of handler 'lb'/);
    expect(await notesOn(hosts[2], 'n3')).toEqual([note]);
    expect(await notesOn(hosts[1], 'n3')).toEqual([note]);
  });

  it('whose hold a returning host ends is reported to its run once', async () => {
    const { hosts, finish, pass } = await simulatedAgents(LB, WEB, WEB);
    const { service } = featuresOf(hosts[1]).drain;
    const peers = { balancers: ['n1'], legacy: false, dnsTtlMs: 0 };
    const options = { timeoutMs: 30_000, extraWaitMs: 0, signal: AbortSignal.any([]) };
    await pass(20_000);
    await finish(service.enter('1', 'deploy'));
    await finish(service.awaitDrained(peers, options));
    await finish(hosts[2].call('maint-set', maint(true)));
    await pass(60_000);
    await finish(service.leave());
    const note = await finish(service.awaitReturned(peers, options));
    expect(note).toBe("on n1: the run has ended the hold of handler 'lb', which no longer lists n3");
    expect(await finish(service.awaitReturned(peers, options))).toBeUndefined();
  });
});

it('maint on -wait fails while a duty has not moved, and also waits for one that is already released', async () => {
  const stuck = new Set(['primary']);
  const duties = { held: () => [], handovers: async (held) => [...held.intersection(stuck)] };
  const wait = () =>
    awaitDuties({ clock: SYSTEM_CLOCK, duties, signal: AbortSignal.any([]) }, ['primary'], 20);
  await expect(wait()).rejects.toThrow(/not handed over.*primary/);
  stuck.clear();
  await expect(wait()).resolves.toBeUndefined();
});
