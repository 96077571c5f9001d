import '../../support/checked-ledger.ts';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';
import { runAgent } from '../../../src/agent/agent.ts';
import { SignalQueue } from '../../../src/agent/signals.ts';
import { NodeHandle } from '../../../src/runtime/node-handle.ts';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { folderOfTest } from '../../support/folder.ts';
import { processHost } from '../../support/process-host.ts';
import { until } from '../../support/until.ts';
import { memoryWriter } from '../agent/fakes.ts';
import { run } from '../cli/fake-context.ts';

/** Runs the lone agent `web1` in this process, on a free loopback port. */
export async function startAgent(config: object) {
  const folder = folderOfTest();
  const [file, path] = [join(folder, 'agent.json'), join(folder, 'rpc.sock')];
  const base = {
    node_name: 'web1',
    tags: { role: 'web' },
    bind: '127.0.0.1:0',
    rpc_addr: 'none',
    rpc_socket: path,
  };
  const configure = (more: object): void =>
    writeFileSync(file, JSON.stringify({ ...base, ...more }), { mode: 0o600 });
  configure(config);
  const out = memoryWriter();
  const log = (): string => out.lines.join('\n');
  const signals = new SignalQueue();
  // Member events are coalesced for a second, which most of these tests would only wait out.
  const start = vi.spyOn(NodeHandle, 'start').mockImplementation((platform, options) => {
    start.mockRestore();
    return NodeHandle.start(platform, { ...options, serf: { ...options.serf, quiescentPeriodMs: 50 } });
  });
  const ended = runAgent(
    [{ name: 'config-file', value: file }],
    processHost({ env: {}, out, signals: () => signals }),
  );
  const stop = async () => {
    signals.push('SIGQUIT');
    await ended;
  };
  onTestFinished(stop);
  await until(() => log().includes('Log data will now stream in'), { context: log });
  const connect = () => RpcClient.connect({ address: { path } });
  const reeve = (line: string) => run(line.split(' '), { connect });
  const json = async (line: string) => JSON.parse((await reeve(`${line} -format=json`)).stdout);
  /** Waits until the first handler's entry in `reeve handlers` has these fields. */
  const reaches = (fields: object) =>
    expect.poll(async () => (await json('handlers')).handlers[0], { interval: 5 }).toMatchObject(fields);
  return { reeve, json, reaches, configure, log, stop, file, connect, out };
}
