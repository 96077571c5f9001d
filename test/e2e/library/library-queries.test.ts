import { afterEach, expect, it, onTestFinished } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { startReeve, stopAll } from '../../support/agents.ts';
import { start } from '../../support/library-clusters.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

async function agentAndApplication(agentIp: string, applicationIp: string) {
  const agent = await startReeve({ name: 'live', ip: agentIp, args: ['-tag=env=prod'] });
  const application = await start('trial', applicationIp, { tags: new Map([['env', 'preprod']]) });
  await application.join([agentIp]);
  await until('the join', async () => (await agent.cli(['members'])).stdout.includes('trial'));
  return { agent, application };
}

it('refuses a tag filter that matches only part of a value', async () => {
  const { application } = await agentAndApplication('127.186.1.1', '127.186.1.2');
  const client = await RpcClient.connect({ address: { host: '127.186.1.1', port: 7373 } });
  onTestFinished(() => client.close());
  const query = (value: string) => ({ name: 'purge', filterTags: new Map([['env', value]]) });
  await expect(client.query(query('prod'))).rejects.toThrow(/only part of the value on trial/);
  expect(() => application.query(query('prod'))).toThrow(/only part of the value on trial/);
  const replies = await client.query({ ...query('preprod'), requestAck: true, timeoutMs: 60_000 });
  expect((await replies.next()).value).toEqual({ type: 'ack', from: 'trial' });
});

it('fails a query to which the application has not subscribed', async () => {
  const { agent, application } = await agentAndApplication('127.186.1.3', '127.186.1.4');
  application.subscribe({ filter: [{ type: 'query', name: 'reload' }] });
  const query = (name: string) => agent.cli(['query', '-timeout=2s', name]);
  const [real, mistyped] = await Promise.all([query('reload'), query('relaod')]);
  expect([real.code, mistyped.code]).toEqual([0, 4]);
});
