import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

describe('an agent that is killed and restarted', () => {
  it('runs its handler exactly once for each event and query that arrived just before', async () => {
    const folder = folderOfTest();
    const log = join(folder, 'ran');
    const ran = (): string[] => (existsSync(log) ? readFileSync(log, 'utf8').split('\n').slice(0, -1) : []);
    const config = join(folder, 'web.json');
    writeFileSync(config, '{"event_hold":"1s"}');
    const start = (...args: string[]): Promise<Daemon> =>
      startReeve({
        name: 'web',
        ip: '127.138.28.2',
        args: [
          LAN,
          `-config-file=${config}`,
          `-state-dir=${folder}/state`,
          `-event-handler=user,query=cat >> ${log}`,
          ...args,
        ],
      });
    const peer = await startReeve({ name: 'peer', ip: '127.138.28.1', args: [LAN] });
    await using client = await RpcClient.connect({ address: { host: peer.ip, port: 7373 } });
    const send = (text: string, coalesce = false) => client.event('deploy', Buffer.from(text), coalesce);
    const handled = (text: string) => until(`the run for ${text}`, () => ran().includes(text));
    let agent = await start(`-join=${peer.ip}`);
    const restart = async (): Promise<void> => {
      agent.kill('SIGKILL');
      await agent.gone;
      agent = await start();
      await waitForMember(agent, 'peer', 'alive');
    };

    await send('first');
    await handled('first');
    await send('second');
    await handled('second');
    await client.query({ name: 'load', payload: Buffer.from('query') });
    await handled('query');
    await restart();

    // `handlers wait` also covers an event that the agent holds back to coalesce it.
    await send('held', true);
    expect((await agent.cli(['handlers', 'wait'])).code).toBe(0);
    await restart();

    await send('last');
    await handled('last');
    expect(ran()).toEqual(['first', 'second', 'query', 'held', 'last']);
  });
});
