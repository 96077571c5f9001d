import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Admission } from '../../../../src/cli/commands/setup/admission.ts';
import { warnOfBadEntries } from '../../../../src/cli/commands/setup/find-member.ts';
import { probe } from '../../../../src/cli/commands/setup/probe.ts';

vi.mock('../../../../src/cli/commands/setup/probe.ts');
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const addressOf = (n) => ({ ip: `10.0.0.${n}`, port: 7946 });

/** n3 joins through n1, which has just stopped. `returning` answers after `downMs`. Resolves to the last message. */
async function join(returning, downMs, timeoutMs = 0) {
  const upAt = performance.now() + downMs;
  const isUp = (address) => address.startsWith(addressOf(returning).ip) && performance.now() >= upAt;
  let hasJoined = false;
  const answerOf = (n) => ({
    address: addressOf(n),
    members: new Map(
      (hasJoined ? [1, 2, 3] : [1, 2]).map((m) => [`n${m}`, { address: addressOf(m), state: 'alive' }]),
    ),
  });
  vi.mocked(probe).mockImplementation(async ({ addresses }) =>
    addresses.some(({ ip }) => isUp(ip)) ? answerOf(returning) : [],
  );
  const client = {
    stats: async () => new Map([['agent', new Map([['name', 'n3']])]]),
    members: async () =>
      (hasJoined ? [1, 2, 3] : [3]).map((n) => ({
        name: `n${n}`,
        status: 'alive',
        addr: Uint8Array.of(10, 0, 0, n),
        port: 7946,
      })),
    call: async () => ({ reachedOver: ['udp'] }),
    async join([address]) {
      if (!isUp(address)) throw new Error('connection refused');
      hasJoined = true;
    },
  };
  const lines = [];
  new Admission({}, answerOf(1), { out: { line: (text) => lines.push(text) } })
    .awaitMembership(client, timeoutMs)
    .catch(({ message }) => lines.push(message));
  await vi.advanceTimersByTimeAsync(120_000);
  return lines.at(-1);
}

it.each([1, 2])('joins through n%i if no member answers for a few seconds', async (returning) => {
  expect(await join(returning, 5_000)).toContain('Joined the cluster');
});

it('gives up during a long outage, unless -timeout covers it', async () => {
  expect(await join(1, 60_000)).toMatch(/connection refused\n.*has not joined. Repeat this command/);
  expect(await join(1, 60_000, 90_000)).toContain('Joined the cluster');
});

it('warns about a join address that gives no member', async () => {
  vi.useRealTimers();
  const error = vi.fn();
  await warnOfBadEntries(['127.0.0.1', 'exec:false', 'file:/nonexistent/peers'], { env: {}, out: { error } });
  expect(error.mock.calls).toEqual([[expect.stringMatching(/^Warning: .*nonexistent/)]]);
});
