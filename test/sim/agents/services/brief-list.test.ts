import { expect, it } from 'vitest';
import { Stage } from '../stage.ts';
import { passUntil, startAgents } from '../trial.ts';

it('counts healthy instances without listing them if the request is brief', async () => {
  const stage = new Stage(1, { hosts: 3 });
  for (const host of stage.hosts) host.config['services'] = { web: { port: 80 } };
  await startAgents(stage, []);
  const observer = stage.host('n1');
  const statuses = () => observer.agent?.features.host.services.instances().map(({ status }) => status);
  await passUntil(stage, () => statuses()?.length === 3, 60_000);
  stage.host('n3').losePower(600_000);
  await passUntil(stage, () => statuses()?.includes('failed') === true, 60_000);
  expect((await observer.call('services', { brief: true })).services).toMatchObject([
    { name: 'web', healthy: 2, total: 3, instances: [{ node: 'n3', status: 'failed' }] },
  ]);
});
