import { describe, expect, it } from 'vitest';
import { Stage } from '../stage.ts';
import { pass, startAgents, tryAgents } from '../trial.ts';
import type { CreateWorkload } from '../workload.ts';
import { LIST_TRIAL, listTrial } from './trial.ts';

/** `npm run sim -- agents --handlers` runs more seeds. */
const seeds = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

describe('simulated handlers that list the members', () => {
  it('keep every invariant under random faults', async () => {
    for (const seed of seeds(7))
      expect((await tryAgents(seed, LIST_TRIAL)).violation, `seed ${seed}`).toBeUndefined();
  });

  it.each(['concurrent', 'serial'] as const)('keep every invariant as %s entries', async (mode) => {
    for (const seed of seeds(3))
      expect((await tryAgents(seed, listTrial(mode))).violation, `seed ${seed}`).toBeUndefined();
  });

  it('respect a concurrency that is lowered while several runs wait for a retry', async () => {
    const stage = new Stage(1, { hosts: 1 });
    const host = stage.host('n1');
    const deploy = {
      command: ['deploy'],
      events: ['user'],
      concurrency: 3,
      retry: { attempts: 2, backoff: '2s' },
    };
    const activeAtStart: number[] = [];
    host.config['handlers'] = { deploy };
    stage.scripts.set('deploy', () => {
      activeAtStart.push(host.scripts.size);
      return { tookMs: 5_000, code: 1 };
    });
    await startAgents(stage, []);
    for (const name of ['a', 'b', 'c']) host.agent?.running?.cluster.userEvent(name);
    await pass(stage, 4_000);

    deploy.concurrency = 1;
    host.reload();
    await pass(stage, 30_000);

    expect(activeAtStart).toEqual([0, 1, 2, 0, 0, 0]);
  });

  it('would repeat an event if the agent sent an appending script its members again', async () => {
    const syncs: CreateWorkload = () => ({
      commands: { sync: (host) => void host.call('handler-sync', { name: 'append' }).catch(() => undefined) },
    });
    const workloads = [...(LIST_TRIAL.workloads ?? []), syncs];
    expect((await tryAgents(5, { ...LIST_TRIAL, workloads })).violation).toMatchObject({
      check: 'no-repeated-event',
    });
  });

  it('would keep a departed member if the agent saved no members', async () => {
    const savesNothing: CreateWorkload = () => ({ onStart: ({ memberStore }) => void memberStore?.close() });
    const workloads = [...(LIST_TRIAL.workloads ?? []), savesNothing];
    let violation: unknown;
    for (const seed of seeds(40))
      violation ??= (await tryAgents(seed, { ...LIST_TRIAL, workloads })).violation;
    expect(violation).toMatchObject({ check: 'list-right' });
  });
});
