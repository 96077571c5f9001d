/**
 * Memory of an agent with 1,000 and 5,000 members: a quarter of a minute after they joined, after 300 calls of `members`,
 * and half a minute later. Arguments are other built commands to measure beside ours, such as an earlier release.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RpcClient } from '../../src/servers/rpc/client/client.ts';
import { AGENT, launch } from '../support/agents.ts';
import { openCrowd } from './fake-members.ts';
import { BINARY, ENV, timeUntil, usage } from './fleet.ts';

const SIZES = [1_000, 5_000];
const CALLS = 300;
const SETTLE_MS = 15_000;
const REST_MS = 30_000;
const CROWD_PORT = 7_950;

async function measure(command: string, ip: string, size: number): Promise<readonly number[]> {
  const crowd = await openCrowd(CROWD_PORT);
  const flags = ['run', '-node=memory', `-bind=${ip}`, `-rpc-addr=${ip}:7373`];
  const node = command.endsWith('.js') ? [process.execPath] : [];
  const agent = launch([...node, command, ...flags], { stdio: 'ignore', env: ENV });
  const connect = (): Promise<RpcClient> => RpcClient.connect({ address: { host: ip, port: 7373 } });
  const resident = (): number => usage(agent.pid ?? 0).residentMiB;
  try {
    await timeUntil('the agent answers', async () => (await connect()).close().then(() => true), 30_000);
    await crowd.join(ip, size);
    await sleep(SETTLE_MS);
    const settled = resident();
    await using client = await connect();
    for (let call = 0; call < CALLS; call += 1) {
      const alive = (await client.members()).filter(({ status }) => status === 'alive').length;
      // On a busy machine somebody may be called failed for a moment.
      if (alive < size * 0.99) throw new Error(`only ${alive} of ${size} members are alive`);
    }
    const called = resident();
    await sleep(REST_MS);
    return [settled, called, resident()];
  } finally {
    agent.kill('SIGKILL');
    crowd.close();
  }
}

process.stdout.write(
  '| command | members | MiB | after calls | half a minute later |\n|---|---:|---:|---:|---:|\n',
);
let host = 0;
for (const size of SIZES) {
  for (const command of [BINARY ?? AGENT, ...process.argv.slice(2)]) {
    host += 1;
    const figures = await measure(command, `127.19.70.${host}`, size);
    const cells = figures.map((each) => each.toFixed(1));
    process.stdout.write(`| ${[command, size.toLocaleString('en'), ...cells].join(' | ')} |\n`);
  }
}
