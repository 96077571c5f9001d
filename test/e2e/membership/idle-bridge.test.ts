import { describe, expect, it, onTestFinished } from 'vitest';
import { findProgram } from '../../../src/recipes/checker.ts';
import { reeveCommand } from '../../support/agents.ts';
import { lan } from '../../support/host/lan.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { until } from '../../support/until.ts';

const missing =
  NO_NAMESPACES ?? (findProgram('dig', process.env['PATH']) ? undefined : 'dig is not installed');
if (missing !== undefined) console.warn(`Skipped: a bridge without a carrier: ${missing}`);

describe.skipIf(missing !== undefined)('a bridge without a carrier', () => {
  it('works with -iface, and gets the sockets of a wildcard dns_addr', async () => {
    const net = await lan(['host']);
    onTestFinished(() => net.close());
    const shell = (script: string): string => net.shell('host', script);
    shell(`ip link set lo up; ip link add docker0 type bridge
      ip link add port type veth peer name container; ip link set port master docker0 up; ip link set docker0 up
      ip address add 172.17.0.1/16 dev docker0; ip address add 172.18.0.1/16 dev docker0
      ip address add fd17::1/64 dev docker0 nodad`);
    await until('the loss of the carrier', () => shell('ip link show docker0').includes('NO-CARRIER'));
    shell(`${reeveCommand().join(' ')} run -node=n1 -iface=docker0 '-dns-addr=[::]:8600' >/dev/null 2>&1 &`);
    for (const server of ['172.18.0.1', 'fd17::1']) {
      const dig = `dig +short +tries=1 +time=1 -p 8600 @${server} n1.node.reeve || true`;
      await expect.poll(() => shell(dig), { timeout: 45_000, interval: 100 }).toBe('172.17.0.1\n');
    }
  }, 60_000);
});
