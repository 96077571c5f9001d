import { parseHostPort } from '../../base/address.ts';
import { MISMATCH_TEXTS } from '../../base/key-mismatch.ts';
import { joinAdvice } from '../../servers/rpc/client/join-advice.ts';
import { CLOSED_ERROR } from '../../swim/members/outsiders.ts';
import { DEFAULT_CONFIG_DIR } from '../../system/systemd/installed-unit.ts';
import type { SetupContext } from '../context.ts';
import { connectTo, readHost, stateOf } from '../host/host.ts';
import { addressAdvice } from './key-advice.ts';
import { probe } from './probe.ts';

const MAX_PROBED = 8;
const MAX_PROBE_MS = 2_000;
/** `Failed to join 10.0.0.1:7946: ` or `Failed to join [fd00::1]:7946: ` */
const FAILED_ADDRESS = /Failed to join (\S+:\d+): /g;

/**
 * Returns the fixes for a failed join of the running service, if they depend on the host's history. The agent's error is only
 * a text, and does not tell a closed host from a plain one, so this function asks the addresses again.
 */
export async function serviceAdvice(
  text: string,
  context: SetupContext,
): Promise<readonly string[] | undefined> {
  if (![...Object.values(MISMATCH_TEXTS), CLOSED_ERROR].some((words) => text.includes(words)))
    return undefined;
  const host = await readHost(DEFAULT_CONFIG_DIR, context);
  const agent = await stateOf(await connectTo(host));
  if (!host.launch.isService || agent === undefined) return undefined;
  const addresses = [...text.matchAll(FAILED_ADDRESS)]
    .flatMap(([, address = '']) => parseHostPort(address) ?? [])
    .slice(0, MAX_PROBED);
  const own = { keys: agent.keys, label: host.config.label, verifyIncoming: true, verifyOutgoing: true };
  const misses = await probe({ ...own, addresses }, MAX_PROBE_MS);
  const reasons = new Set(Array.isArray(misses) ? misses.map(({ reason }) => reason) : []);
  const ips = addresses.map(({ ip }) => ip);
  const { encrypted, labelled, closed, plain } = addressAdvice(host, agent, ips);
  if (reasons.has('key')) return [encrypted];
  if (reasons.has('label')) return [...joinAdvice(text), labelled];
  if (reasons.has('closed') && closed !== undefined) return [closed];
  return reasons.has('plaintext') && plain !== undefined ? [plain, ...joinAdvice(text)] : undefined;
}
