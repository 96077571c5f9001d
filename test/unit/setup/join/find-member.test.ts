import { expect, it, vi } from 'vitest';
import { findMember } from '../../../../src/setup/join/find-member.ts';
import { ping, probe } from '../../../../src/setup/join/probe.ts';
import { fakeContext } from '../../cli/fake-context.ts';

vi.mock('../../../../src/setup/join/probe.ts');
vi.mock('../../../../src/setup/host/host.ts', async (original) => ({
  ...(await original()),
  readHost: async () => undefined,
}));

const at = (ip) => ({ ip, port: 7946 });

it("asks again on the cluster's network, even if a dead member had the contacted address", async () => {
  const members = new Map([
    ['former', { state: 'dead', address: at('192.0.2.1') }],
    ['web1', { state: 'alive', address: at('10.8.0.1') }],
  ]);
  vi.mocked(ping).mockResolvedValue(true);
  vi.mocked(probe).mockImplementation(async ({ addresses: [address] }) =>
    address ? { address, members } : [],
  );
  const search = { credentials: { keys: [] }, entries: ['192.0.2.1'], timeoutMs: 0 };
  expect((await findMember(search, fakeContext().context)).address).toEqual(at('10.8.0.1'));
});
