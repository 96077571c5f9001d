import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { messageOf } from '../../../../src/base/errors.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { warnOfBadEntries } from '../../../../src/setup/join/find-member.ts';
import { Membership } from '../../../../src/setup/join/membership.ts';
import { type Answer, probe } from '../../../../src/setup/join/probe.ts';
import { checkJoin } from '../../../../src/setup/join/running-agent-warnings.ts';
import { fakeContext, member } from '../../cli/fake-context.ts';

vi.mock('../../../../src/setup/join/probe.ts');
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const addressOf = (n: number) => ({ ip: `10.0.0.${n}`, port: 7946 });

/** n3 joins through n1, which has just stopped. `returning` answers after `downMs`. Resolves to the output or the error. */
async function join(returning: number, downMs: number, timeoutMs = 0) {
  const upAt = performance.now() + downMs;
  const isUp = (address: string) => address.startsWith(addressOf(returning).ip) && performance.now() >= upAt;
  let hasJoined = false;
  const answerOf = (n: number): Answer => ({
    address: addressOf(n),
    localIp: undefined,
    addresses: new Map(),
    members: new Map(
      (hasJoined ? [1, 2, 3] : [1, 2]).map((m) => [`n${m}`, { address: addressOf(m), state: 'alive' }]),
    ),
  });
  vi.mocked(probe).mockImplementation(async ({ addresses }) =>
    addresses.some(({ ip }) => isUp(ip)) ? answerOf(returning) : [],
  );
  const answers: Partial<AgentClient> = {
    stats: async () => new Map([['agent', new Map([['name', 'n3']])]]),
    members: async () =>
      (hasJoined ? [1, 2, 3] : [3]).map((n) => member(`n${n}`, { addr: Uint8Array.of(10, 0, 0, n) })),
    call: vi.fn().mockResolvedValue({ reachedOver: ['udp'] }),
    async join([address]) {
      if (!isUp(address)) throw new Error('connection refused');
      hasJoined = true;
      return 1;
    },
  };
  const { context, client, outcome } = fakeContext({ client: answers });
  const result = new Membership({ key: new Uint8Array(32), label: '', addresses: [] }, answerOf(1), context)
    .awaitListing(client, timeoutMs)
    .then(() => outcome().stdout, messageOf);
  await vi.advanceTimersByTimeAsync(120_000);
  return result;
}

it.each([1, 2])('joins through n%i if no member answers for a few seconds', async (returning) => {
  expect(await join(returning, 5_000)).toContain('Joined the cluster');
});

it('gives up during a long outage, unless -timeout covers it', async () => {
  expect(await join(1, 60_000)).toMatch(/has not joined: connection refused. Repeat this command/);
  expect(await join(1, 60_000, 90_000)).toContain('Joined the cluster');
});

it.each([
  ['a live member', 'n2', 7946, 'alive', true],
  ['a failed member', 'n2', 7946, 'failed', false],
  ['a member on another port', 'n2', 7947, 'alive', false],
  ['its own entry', 'n3', 7946, 'alive', false],
] as const)('a new host that finds %s at its address', async (_, name, port, state, isWarned) => {
  vi.mocked(probe).mockResolvedValue([]);
  const { context, outcome } = fakeContext();
  const answer = { members: new Map([[name, { address: { ...addressOf(2), port }, state }]]) };
  // The planned port counts, because `-advertise` may differ from the configuration.
  const host = { config: { nodeName: 'n3', bind: { ip: '0.0.0.0', port: 7947 } }, launch: {} };
  const planned = { ip: '10.0.0.2', port: 7946 };
  await new Membership({} as never, answer as never, context).checkName(host as never, undefined, planned);
  expect(outcome().stderr).toMatch(isWarned ? /n2 is alive at 10.0.0.2:7946, .* address of n3/ : /^$/);
});

it("warns after a running agent's join if another live member has its address", async () => {
  const { context, client, outcome } = fakeContext({
    client: {
      stats: async () => new Map([['agent', new Map([['name', 'n3']])]]),
      members: async () => ['n2', 'n3'].map((name) => member(name, { addr: Uint8Array.of(10, 0, 0, 2) })),
    },
  });
  await checkJoin(client, [], 1, context);
  expect(outcome().stderr).toMatch(/n2 is alive at 10.0.0.2:7946, .* address of n3/);
});

it('warns about a join address that gives no member', async () => {
  vi.useRealTimers();
  const { context, outcome } = fakeContext();
  await warnOfBadEntries(['127.0.0.1', 'exec:false', 'file:/nonexistent/peers'], context);
  expect(outcome().stderr).toMatch(/^Warning: .*nonexistent.*\n$/);
});
