import { Socket } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CodedError } from '../../../../../src/base/errors.ts';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import { Connection } from '../../../../../src/servers/rpc/client/connection.ts';
import {
  awaitRestart,
  RestartNotice,
  UnsentRequestError,
} from '../../../../../src/servers/rpc/client/restart-wait.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { until } from '../../../../support/until.ts';
import { rig } from '../harness.ts';

describe('a client of a restarting agent', () => {
  it.each(['TCP', 'a socket'])('sends each request once, to the new process, on %s', async (kind) => {
    const listeners = [
      kind === 'TCP' ? { host: '127.138.92.1', port: 0 } : { path: join(folderOfTest(), 's') },
    ];
    await using old = await rig({ listeners, authKey: 'k' });
    const options = { address: old.address, authKey: 'k' };
    const before = vi.spyOn(old.backend, 'join');
    await using early = await RpcClient.connect(options);
    const sent = Promise.all([early.join(['a']), early.join(['b'])]);
    await old.server.retire();
    const connecting = RpcClient.connect(options);
    await until('retries', () => old.logs.filter((line) => line.includes('Accepted')).length > 3);
    old.server.releaseAddresses();
    await using next = await rig({ listeners: [old.address], authKey: 'k' });
    const after = vi.spyOn(next.backend, 'join');
    await using late = await connecting;
    await sent;
    await late.join(['c']);
    expect(before).not.toHaveBeenCalled();
    expect(after.mock.calls.flatMap(([addresses]) => addresses)).toEqual(['a', 'b', 'c']);
  });

  it.each([
    ['gets the reply to a running request', true, 7],
    ['does not repeat a running request that never finishes', false, 'client closed'],
  ])('%s', async (_title, finishes, expected) => {
    await using old = await rig();
    await using client = await RpcClient.connect({ address: old.address });
    vi.spyOn(old.backend, 'join').mockImplementation(() => {
      void old.server.retire();
      return new Promise((resolve) => finishes && setImmediate(() => resolve(7)));
    });
    expect(await client.join(['a']).catch((error: Error) => error.message)).toBe(expected);
    old.server.releaseAddresses();
  });

  it.each([
    ['two restarts in a row', 2, 1],
    ['endless restarts', Number.POSITIVE_INFINITY, 'client closed'],
  ])('has an answer after %s', async (_title, restarts, expected) => {
    await using agent = await rig();
    await using client = await RpcClient.connect({ address: agent.address });
    const { request } = Connection.prototype;
    let notices = 0;
    const spy = vi.spyOn(Connection.prototype, 'request').mockImplementation(function (...args) {
      return notices++ < restarts ? Promise.reject(new RestartNotice()) : request.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    expect(await client.join(['a']).catch((error: Error) => error.message)).toBe(expected);
  });

  it('stops waiting when it is closed', async () => {
    await using old = await rig();
    const client = await RpcClient.connect({ address: old.address });
    await old.server.retire();
    const failed = expect(client.members()).rejects.toThrow('client closed');
    await until('a retry', () => old.logs.filter((line) => line.includes('Accepted')).length > 1);
    await client.close();
    await failed;
    old.server.releaseAddresses();
  });

  it.each([
    ['sends it to the new process', true, 1],
    ['claims no restart if the agent has stopped', false, 'client closed'],
  ])('cannot write a request to a closed socket, and %s', async (_title, returns, expected) => {
    const listeners = [{ path: join(folderOfTest(), 's') }];
    await using old = await rig({ listeners });
    await using client = await RpcClient.connect({ address: old.address });
    // The retries wait until the new server listens.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const closed = old.server.close({ isRestart: true });
    const result = client.join(['a']).catch((error: Error) => error.message);
    await closed;
    await using _next = returns ? await rig({ listeners }) : undefined;
    vi.runOnlyPendingTimers();
    vi.useRealTimers();
    expect(await result).toBe(expected);
  });

  it('repeats no request after a failed write if an earlier one is unanswered, because that one may have run', async () => {
    const socket = new Socket();
    const write = vi.spyOn(socket, 'write').mockReturnValue(true);
    const connection = new Connection(socket);
    const errors = [1n, 2n].map((seq) =>
      connection.request('event', seq, {}, 60_000).catch((error) => error),
    );
    const broken = Object.assign(new Error('write EPIPE'), { code: 'EPIPE' });
    write.mock.lastCall[1](broken);
    socket.destroy(broken);
    expect(await errors[0]).toMatchObject({ code: 'ERR_RPC_CLOSED' });
    expect(await errors[0]).not.toBeInstanceOf(UnsentRequestError);
  });

  it('keeps waiting after a notice while nothing listens', async () => {
    const connect = vi.fn(async () => {
      if (connect.mock.calls.length < 4) throw new CodedError('ERR_RPC_CONNECT', 'refused');
    });
    await awaitRestart(new RestartNotice(), connect, new AbortController().signal);
    expect(connect).toHaveBeenCalledTimes(4);
  });

  it('gives up if the agent does not return', async () => {
    const waiting = awaitRestart(
      new RestartNotice(),
      () => Promise.reject(new RestartNotice()),
      new AbortController().signal,
      150,
    );
    await expect(waiting).rejects.toThrow('has not returned within 0.15s');
  });
});
