import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { AGENT, LAN, startReeve, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { median, sleep } from '../fleet.ts';
import { print } from '../isolated.ts';

/**
 * The time from a request to one agent until a handler runs on another, for this build and for other builds. The builds
 * take turns, so that they see the same load. Run: npm run bench -- event-latency [--trials 15] [OTHER/dist/bin/agent.js…]
 */

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { trials: { type: 'string', default: '15' } },
});
const PAUSE_MS = 100;
const SETTLE_MS = 3_000;
const MAX_WAIT_MS = 20_000;
/** Lets the coalescing window of the previous event close. */
const QUIET_MS = 1_200;

const folder = mkdtempSync(join(tmpdir(), 'reeve-bench-'));

async function startPair(binary: string, block: string) {
  const fifo = join(folder, block);
  execFileSync('mkfifo', [fifo]);
  const runs = new Socket({ fd: openSync(fifo, 'r+'), writable: false }).resume().unref();
  const start = (name: string, ip: string, ...args: string[]) =>
    startReeve({
      name,
      ip,
      binary,
      args: [LAN, '-log-level=info', `-state-dir=${join(folder, ip)}`, ...args],
    });
  await start('sender', `${block}.1`);
  await start(
    'receiver',
    `${block}.2`,
    `-join=${block}.1`,
    `-event-handler=user:e,member-update=echo > ${fifo}`,
  );
  return { binary, runs, client: await RpcClient.connect({ address: { host: `${block}.1`, port: 7373 } }) };
}

try {
  const pairs = await Promise.all(
    [AGENT, ...positionals].map((binary, at) => startPair(binary, `127.113.${at}`)),
  );
  await sleep(SETTLE_MS);
  const measure = async (
    label: string,
    gapMs: number,
    cause: (client: RpcClient, trial: number) => Promise<unknown>,
  ) => {
    const rows = pairs.map((pair) => ({ ...pair, times: [] as number[] }));
    for (let trial = 0; trial < Number(values.trials); trial += 1) {
      await sleep(gapMs);
      for (const { runs, client, times } of trial % 2 === 0 ? rows : [...rows].reverse()) {
        const began = performance.now();
        const ran = once(runs, 'data', { signal: AbortSignal.timeout(MAX_WAIT_MS) });
        await Promise.all([ran.then(() => times.push(performance.now() - began)), cause(client, trial)]);
        await sleep(PAUSE_MS);
      }
    }
    for (const { binary, times } of rows)
      print(
        `${label}: median ${median(times).toFixed(1)} ms, longest ${Math.max(...times).toFixed(1)} ms (${binary})`,
      );
  };
  await measure('user event', 0, (client) => client.event('e', null, false));
  await measure('coalescing user event', QUIET_MS, (client) => client.event('e', null, true));
  await measure('member-update', QUIET_MS, (client, trial) =>
    client.updateTags(new Map([['n', String(trial)]]), []),
  );
} finally {
  await stopAll();
  removeFolder(folder);
}
