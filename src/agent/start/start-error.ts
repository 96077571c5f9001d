// The errors of a failed start. Scripts and the journal get them in Serf's words, which begin with `prefix`.

import { messageOf } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import { FixableError, uncapitalized } from '../../base/message.ts';
import { pidOfPort, processText } from '../../system/programs/processes.ts';
import { isInService, isServiceRunning } from '../../system/systemd/service-record.ts';
import { DEFAULT_BIND_PORT } from '../config/validate/address.ts';

export function startError(code: string, prefix: string, cause: unknown, ...fixes: readonly string[]): Error {
  const piped = [`${prefix}: ${messageOf(cause)}`, ...fixes.map(uncapitalized)].join('; ');
  const reason = messageOf(cause).replace(/^Failed to start \w+ listener .*?: (?=listen )/, '');
  return new FixableError(code, [`The agent cannot start: ${reason}`, ...fixes], { piped, cause });
}

export function busyPortError(code: string, prefix: string, cause: unknown, address: Address): Error {
  const pid = pidOfPort(address, code === 'ERR_START_RPC' ? ['tcp'] : ['tcp', 'udp']);
  const owner = pid === undefined ? undefined : processText(pid);
  // Only root can see which of root's processes has a port.
  const isService =
    !isInService() &&
    (pid === undefined ? address.port === DEFAULT_BIND_PORT && isServiceRunning() : isInService(pid));
  const user = isService ? `the reeve service ${owner ? `(process ${pid})` : 'probably'}` : owner;
  const fixes = [
    ...(isService ? ["To check it, run 'sudo reeve status'."] : []),
    'A second agent on this machine needs its own -bind, -rpc-addr and -node',
  ];
  const problem = `The agent cannot start, because ${user ?? 'another process'} already uses port ${address.port}.`;
  const piped = `${prefix}: ${messageOf(cause)}${owner ? ` (by ${owner})` : ''}; ${uncapitalized(fixes.join(' '))}`;
  return new FixableError(code, [problem, ...fixes], { piped, cause });
}
