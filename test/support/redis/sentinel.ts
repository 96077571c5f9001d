import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { REDIS_PORT } from './server.ts';

/** Redis Sentinel, which the benchmark runs in place of the agent for comparison. */

const SENTINEL_PORT = '26397';
const NAME = 'data';

export function sentinelConfiguration(address: string, primary: string): string {
  return [
    `bind ${address} 127.0.0.1`,
    `port ${SENTINEL_PORT}`,
    'protected-mode no',
    `sentinel monitor ${NAME} ${primary} ${REDIS_PORT} 2`,
    `sentinel down-after-milliseconds ${NAME} 2000`,
    // After a split vote, Sentinel waits twice this time. The default would make that six minutes.
    `sentinel failover-timeout ${NAME} 5000`,
    '',
  ].join('\n');
}

/** Runs `SENTINEL subcommand` in the network namespace that `enter` leads to. */
export async function askSentinel(enter: readonly string[], subcommand: string): Promise<string> {
  const [program = '', ...args] = [...enter, 'redis-cli', '-p', SENTINEL_PORT, 'SENTINEL', subcommand, NAME];
  return (await promisify(execFile)(program, args)).stdout;
}

/** True if this Sentinel knows the primary, both replicas and both other Sentinels, and considers all of them healthy. */
export async function isSentinelReady(enter: readonly string[], primary: string): Promise<boolean> {
  const replies = await Promise.all(
    ['MASTER', 'REPLICAS', 'SENTINELS'].map((one) => askSentinel(enter, one)),
  );
  const flags = [...replies.join('').matchAll(/^flags\n(.*)$/gm)].map((match) => match[1]);
  return (
    flags.join() === 'master,slave,slave,sentinel,sentinel' && (replies[0] ?? '').includes(`\n${primary}\n`)
  );
}
