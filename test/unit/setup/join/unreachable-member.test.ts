import { once } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ping, probe } from '../../../../src/setup/join/probe.ts';
import { member, run } from '../../cli/fake-context.ts';

vi.mock('../../../../src/setup/join/probe.ts');

const at = (name, last, status = 'alive') =>
  member(name, { addr: Uint8Array.of(127, 0, 0, last), port: 7946, status });
const WARNING =
  /^Warning: first answers at 10\.8\.0\.1:7946, but advertises 127\.0\.0\.2:7946.*On first[^\n]*\n$/;

const call = vi.fn(async () => ({ keys: [], label: '' }));

/** Joins a cluster with the member `first`, which answers at the given addresses, and a member that answers nowhere. */
async function join(address, answersAt, { status = 'alive', program = 'reeve' } = {}) {
  vi.mocked(ping).mockReset();
  vi.mocked(ping).mockImplementation(async (_, name, { ip }, signal) => {
    if (ip === '127.0.0.3') await once(signal, 'abort');
    return name === 'first' && answersAt.includes(ip);
  });
  vi.mocked(probe).mockResolvedValue({ members: new Map([['first', { state: 'alive' }]]) } as never);
  const client = {
    join: async () => 1,
    members: async () => [at('self', 1), at('first', 2, status), at('down', 3, status)],
    stats: async () => new Map([['agent', new Map([['name', 'self']])]]),
    call,
  };
  const { code, stderr } = await run(['join', '-rpc-addr=agent', ...address.split(' ')], { client, program });
  expect(code).toBe(0);
  return stderr;
}

it.each(['alive', 'failed'])(
  'names the contacted member if it is %s and its address does not answer',
  async (status) => {
    expect(await join('10.8.0.1', ['10.8.0.1'], { status })).toMatch(WARNING);
  },
);

it('does not warn if the contacted member answers at both addresses', async () => {
  expect(await join('10.8.0.1', ['10.8.0.1', '127.0.0.2'])).toBe('');
});

it('does not wait for a silent member that it has not contacted', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const stderr = join('10.8.0.1', ['10.8.0.1', '127.0.0.2']);
  while (vi.mocked(ping).mock.calls.length === 0) await new Promise(setImmediate);
  await vi.advanceTimersByTimeAsync(200);
  expect(await stderr).toBe('');
  expect(vi.mocked(ping).mock.calls.every(([, , , signal]) => signal.aborted)).toBe(true);
});

it.each([
  ['127.0.0.2', 'reeve'],
  // Only one of these has answered.
  ['127.0.0.2 10.8.0.1', 'reeve'],
  ['10.8.0.1', 'serf'],
])('sends no ping after a join of %s by %s', async (address, program) => {
  expect(await join(address, [], { program })).toBe('');
  expect(ping).not.toHaveBeenCalled();
});

it('sends no ping for a member that is down, and no unknown command to Serf, because both are logged as errors', async () => {
  await join('10.8.0.1', ['10.8.0.1'], { status: 'failed' });
  expect(vi.mocked(ping).mock.calls.map(([, name]) => name)).not.toContain('down');
  expect(call).not.toHaveBeenCalledWith('join-info');
});
