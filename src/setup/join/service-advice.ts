import { MISMATCH_TEXTS } from '../../base/key-mismatch.ts';
import { joinAdvice } from '../../servers/rpc/client/join-advice.ts';
import { CLOSED_ERROR } from '../../swim/members/outsiders.ts';
import { DEFAULT_CONFIG_DIR } from '../../system/systemd/installed-unit.ts';
import type { SetupContext } from '../context.ts';
import { connectTo, readHost, stateOf } from '../host/host.ts';
import { addressAdvice } from './key-advice.ts';

/** `Failed to join 10.0.0.1:7946: ` or `Failed to join [fd00::1]:7946: ` */
const FAILED_ADDRESS = /Failed to join \[?([\da-f.:]+?)\]?:\d+: /g;

/**
 * Returns the fixes for a failed join of the running service, if they depend on the host's history. Serf's reply to `join`
 * has only a text.
 */
export async function serviceAdvice(
  text: string,
  context: SetupContext,
): Promise<readonly string[] | undefined> {
  const host = await readHost(DEFAULT_CONFIG_DIR, context);
  if (!host.launch.isService) return undefined;
  const ips = [...text.matchAll(FAILED_ADDRESS)].map(([, ip = '']) => ip);
  const { encrypted, closed, plain } = addressAdvice(host, await stateOf(await connectTo(host)), ips);
  const has = (cause: keyof typeof MISMATCH_TEXTS): boolean => text.includes(MISMATCH_TEXTS[cause]);
  if (has('different-keys') || has('own-key-missing')) return [encrypted];
  if (has('label')) return [encrypted, ...joinAdvice(text)];
  if (closed !== undefined && text.includes(CLOSED_ERROR)) return [closed];
  return plain !== undefined && has('peer-has-no-key') ? [plain, ...joinAdvice(text)] : undefined;
}
