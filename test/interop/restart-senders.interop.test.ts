import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { startReeve, stopAll } from '../support/agents.ts';
import { folderOfTest } from '../support/folder.ts';
import { describeWithSerf } from '../support/interop.ts';
import { until } from '../support/until.ts';

const IP = '127.138.93.1';
const SENDER = join(import.meta.dirname, '../support/event-sender.cjs');

afterEach(stopAll);

const linesOf = (text) => text.split('\n').slice(0, -1);
const run = (program, ...args) =>
  new Promise((resolve) => {
    execFile(program, args, (error, stdout) =>
      resolve({ code: error ? error.code : 0, sent: linesOf(stdout) }),
    );
  });

const viaSerf = async (payload) => {
  const args = ['event', `-rpc-addr=${IP}:7373`, '-coalesce=false', 'count', payload];
  const { code } = await run(process.env['SERF_BIN'] ?? 'serf', ...args);
  return { code, sent: code === 0 ? [payload] : [] };
};

describeWithSerf("Serf's clients during restarts", () => {
  it.each(['TCP', 'the socket'])('run each event once, or get an error, on %s', async (kind) => {
    const [socket, log] = ['rpc.sock', 'log'].map((name) => join(folderOfTest(), name));
    writeFileSync(log, '');
    const args = [`-rpc-socket=${socket}`, `-event-handler=user=cat >>${log}`];
    const agent = await startReeve({ name: 'one', ip: IP, args });
    const address = kind === 'TCP' ? `${IP}:7373` : socket;
    const senders = ['node-serf', 'serf-rpc'].flatMap((library) =>
      ['1', '60'].map(
        (count) => (prefix) => run(process.execPath, SENDER, library, address, prefix, count, '50'),
      ),
    );
    let isOver = false;
    const runs = [];
    const loops = [...senders, viaSerf].map(async (send, sender) => {
      for (let round = 0; !isOver && round < 200; round += 1) {
        runs.push({ sender, ...(await send(`${sender}.${round}`)) });
        await sleep(200);
      }
    });
    const seen = () => linesOf(readFileSync(log, 'utf8'));
    await until(
      'every sender',
      () => new Set(seen().map(([sender]) => sender)).size === loops.length,
      30_000,
    );
    for (let count = 0; count < 3; count += 1)
      expect(await agent.cli(['restart'])).toMatchObject({ code: 0 });
    isOver = true;
    await Promise.all(loops);

    // An idle connection to the socket can only be closed. A client that stalls through the handover overlooks that.
    const codes = runs.map(({ code }) => code);
    if (kind === 'TCP') expect(codes).not.toContain(3);
    expect(codes).toContain(1);
    await expect.poll(() => seen().sort()).toEqual(runs.flatMap(({ sent }) => sent).sort());
  });
});
