import { existsSync } from 'node:fs';
import { afterEach, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

it.for([
  ['SIGKILL', 'yes'],
  ['SIGINT', undefined],
  ['SIGTERM', undefined],
] as const)('after %s, a temporary tag has the value %s', needs('/proc'), async ([signal, value]) => {
  const state = `${folderOfTest()}/state`;
  const options = { name: 'web', ip: '127.138.196.1', args: [`-state-dir=${state}`] };
  const agent = await startReeve(options);
  expect(await agent.cli(['tags', '-set', 'ready=yes'])).toMatchObject({ code: 0 });
  // The command waits only briefly for the disk.
  await until('the saved tags', () => existsSync(`${state}/temporary-tags.json`));
  agent.kill(signal);
  await agent.gone;
  const next = await startReeve(options);
  expect((await next.members()).get('web')?.tags['ready']).toBe(value);
});
