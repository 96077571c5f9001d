import { expect, it, onTestFinished, vi } from 'vitest';
import { UnprivilegedThrottle } from '../../../../../src/servers/rpc/server/throttle.ts';
import { encodeFrame } from '../../../../../src/servers/rpc/wire/codec.ts';
import { OWN_UID } from '../../../../support/machine.ts';
import { FakeBackend } from '../fake-backend.ts';
import { ok, rig } from '../harness.ts';

/** Stops the clock and the timers until the test ends. Returns a function that simulates work of the given duration. */
function stopTime(): (ms: number) => void {
  let now = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    clock.mockRestore();
    vi.useRealTimers();
  });
  return (ms) => {
    now += ms;
  };
}

it('after an expensive request, unprivileged clients wait as long as it took, and root does not', async () => {
  const work = stopTime();
  const turns = new UnprivilegedThrottle();
  const order: string[] = [];
  const ask = async (who: string, costMs: number): Promise<void> => {
    await turns.serve(
      () => Promise.resolve(who === 'root'),
      () => {
        order.push(who);
        work(costMs);
      },
    );
  };
  await ask('first', 100);
  const others = [ask('second', 100), ask('third', 0)];
  await ask('root', 0);
  expect(order).toEqual(['first', 'root']);
  await vi.advanceTimersByTimeAsync(101);
  expect(order).toEqual(['first', 'root', 'second']);
  await vi.advanceTimersByTimeAsync(101);
  await Promise.all(others);
  expect(order).toEqual(['first', 'root', 'second', 'third']);
});

it.each([
  ['auth', { AuthKey: 'guess' }],
  ['members', undefined],
])(
  'with rpc_auth, %s is throttled for a client without the key, while a client with the key is served',
  async (command, body) => {
    const work = stopTime();
    await using rigged = await rig({ authKey: 'k' });
    rigged.backend.members = () => {
      work(100);
      return [];
    };
    const [withKey, withoutKey] = [await rigged.client(), await rigged.client()];
    await withKey.ask('auth', 1, { AuthKey: 'k' });
    await withKey.ask('members', 2, undefined, 2);
    const answered = vi.fn();
    const refused = withoutKey.ask(command, 1, body).then(answered);
    // Without throttling, the reply to the earlier request would arrive during these round trips.
    for (const seq of [3, 4, 5]) expect(await withKey.ask('stop', seq, { Stop: 0 })).toEqual([ok(seq)]);
    expect(answered).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(101);
    await refused;
  },
);

it('a flood of requests that take no measurable time is throttled too', async () => {
  stopTime();
  const turns = new UnprivilegedThrottle();
  const admitted = vi.fn();
  for (let sent = 0; sent < 10_000; sent += 1) void turns.wait(async () => false).then(admitted);
  await vi.advanceTimersByTimeAsync(0);
  expect(admitted.mock.calls.length).toBeLessThan(10_000);
});

it('the agent does other work between the pipelined requests of an unprivileged client', async () => {
  let turn = 0;
  const counting = setInterval(() => (turn += 1), 1);
  onTestFinished(() => clearInterval(counting));
  const turnsOfRequests: number[] = [];
  const backend = new FakeBackend();
  backend.members = () => {
    turnsOfRequests.push(turn);
    for (const end = performance.now() + 10; performance.now() < end;);
    return [];
  };
  await using rigged = await rig({ userOf: () => Promise.resolve(12_345) }, backend);
  const client = await rigged.client();
  const REQUESTS = 8;
  client.socket.write(
    Buffer.concat(
      Array.from({ length: REQUESTS }, (_, i) => encodeFrame({ Command: 'members', Seq: i + 1 })),
    ),
  );
  await vi.waitFor(() => expect(turnsOfRequests).toHaveLength(REQUESTS), 15_000);
  expect(new Set(turnsOfRequests).size).toBe(REQUESTS);
});

it('the agent does other work after every four pipelined requests of a privileged client', async () => {
  const served: number[] = [];
  let turn = 0;
  const backend = new FakeBackend();
  backend.members = () => {
    served.push(turn);
    setImmediate(() => {
      turn += 1;
    });
    return [];
  };
  await using rigged = await rig({ userOf: () => Promise.resolve(OWN_UID) }, backend);
  const client = await rigged.client();
  const requests = Array.from({ length: 16 }, (_, i) => encodeFrame({ Command: 'members', Seq: i + 1 }));
  client.socket.write(Buffer.concat(requests));
  await client.read(32);
  expect(Math.max(...served.map((one) => served.filter((other) => other === one).length))).toBe(4);
});

it.each([1_000, 5_000])('after a request of %i ms, unprivileged clients wait one second', async (costMs) => {
  const work = stopTime();
  const turns = new UnprivilegedThrottle();
  turns.spend(() => work(costMs));
  const served = vi.fn();
  void turns.serve(() => Promise.resolve(false), served);
  await vi.advanceTimersByTimeAsync(999);
  expect(served).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2);
  expect(served).toHaveBeenCalled();
});
