import { expect } from 'vitest';
import type { Host } from '../../sim/agents/host.ts';
import { Stage } from '../../sim/agents/stage.ts';
import { pass, startAgents } from '../../sim/agents/trial.ts';
import { runToEnd } from '../../sim/platform/run.ts';

/** Whole agents n1, n2, … in virtual time, one for each configuration. The program `script` records its runs. */
export async function simulatedAgents(...configs: object[]) {
  const stage = new Stage(1, { hosts: configs.length });
  const runs: string[] = [];
  stage.scripts.set('script', ({ env, args }) => {
    runs.push([env.get('SERF_EVENT'), ...args].join(' '));
    return { tookMs: 1 };
  });
  for (const [at, host] of stage.hosts.entries()) Object.assign(host.config, configs[at]);
  await startAgents(stage, []);
  expect(stage.violation).toBeUndefined();
  return {
    hosts: stage.hosts,
    scripts: stage.scripts,
    runs,
    finish: <T>(work: Promise<T>) => runToEnd(stage.world, work),
    async pass(ms: number) {
      await pass(stage, ms);
      expect(stage.violation).toBeUndefined();
    },
  };
}

export const featuresOf = ({ agent }: Host) => agent!.features;
