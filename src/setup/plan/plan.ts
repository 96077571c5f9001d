// Checks a decision against the file system and the network interfaces. Changes nothing.

import { lstatSync } from 'node:fs';
import { dirname } from 'node:path';
import { systemHost } from '../../agent/config/host.ts';
import { readConfiguration } from '../../agent/config/load.ts';
import { startErrors } from '../../agent/inspect/start-errors.ts';
import { hostPort } from '../../base/address.ts';
import type { Address } from '../../base/machine.ts';
import { fixable } from '../../base/message.ts';
import { printable } from '../../base/terminal-escape.ts';
import { tryOr } from '../../base/try-or.ts';
import { writableByOthers } from '../../system/files/safe-path.ts';
import { ownerOfPort } from '../../system/programs/processes.ts';
import type { GivenFlag } from '../context.ts';
import { agentProcessOf } from '../host/agent-command-line.ts';
import type { Facts } from '../host/facts.ts';
import { type Host, invalidConfig } from '../host/host.ts';
import type { SetupRequest } from '../request.ts';
import { type AddressPlan, planAddress } from './advertise-address.ts';
import { type Decision, decide, type Step, stepFor } from './decide.ts';

export interface Plan extends Decision {
  readonly address: AddressPlan;
  readonly step: Step | undefined;
}

export async function planSetup(facts: Facts, request: SetupRequest): Promise<Plan> {
  const { host, agent, fragmentPath } = facts;
  const decision = decide(facts, request);
  const { keyring, addressFlags } = decision;
  if (keyring !== undefined) refuseForeignKeyring(host, keyring.path);
  const next = await refuseUnusable(host, fragmentPath, request.tags, keyring !== undefined, addressFlags);
  if (agent === undefined && host.launch.isService) refuseBusyPort(host, next.bind);
  const address = planAddress(next, agent, request.mode === 'init' ? undefined : request.answer);
  return { ...decision, address, step: stepFor(agent, request, decision, address.ip) };
}

/** Otherwise, the service would restart indefinitely, and only its journal would show the cause. */
export function refuseBusyPort({ directory }: Host, bind: Address): void {
  const owner = ownerOfPort(bind, ['tcp', 'udp']);
  // The service itself may have started in the meantime.
  if (owner === undefined || agentProcessOf(directory) !== undefined) return;
  throw fixable(
    `The gossip port ${bind.port} is already in use by ${printable(owner)}. Nothing was changed.`,
    'Stop that program, and repeat this command.',
    `Or set another port in a file in ${directory}, such as { "bind": "${hostPort({ ...bind, port: bind.port + 1 })}" }.`,
    'If the members use different ports, give join addresses as HOST:PORT.',
  );
}

/** The service's user gets the keyring, and may be able to choose its path. It must not gain a file in root's directories. */
function refuseForeignKeyring({ config, directory, launch: { user } }: Host, path: string): void {
  const uid = user === '' ? 0 : systemHost.user(user)?.uid;
  const origin = config.merged.origins.get('keyring_file')?.at(-1);
  if (!uid || origin?.source !== 'file' || dirname(path) === directory) return;
  if ([path, dirname(path)].some((place) => tryOr(() => lstatSync(place).uid === uid, false))) return;
  if (tryOr(() => writableByOthers(origin.at.replace(/:\d+$/, '')) === undefined, false)) return;
  throw fixable(
    printable(
      `${origin.at} puts the keyring in ${dirname(path)}, which does not belong to the service's user '${user}', and users other than root can edit that setting. Nothing was changed.`,
    ),
    "Remove 'keyring_file', or choose a directory of that user, and repeat this command.",
  );
}

/** Returns the new configuration. Throws if an agent would not start with it, or if another source overrides a tag. */
export async function refuseUnusable(
  host: Host,
  path: string,
  tags: SetupRequest['tags'],
  isKeyringNew: boolean,
  more: readonly GivenFlag[],
) {
  const { directory, launch } = host;
  const flags = [...tags].map(([key, value]) => ({ name: 'tag', value: `${key}=${value}` }));
  const { config, error } = await readConfiguration(
    [...flags, ...more, ...launch.flags],
    launch.env,
    systemHost,
  );
  if (config === undefined || error !== undefined) throw invalidConfig(directory, error);
  const fault = startErrors(config).find(
    ({ error: { code } }) => !isKeyringNew || code !== 'ERR_KEYRING_FILE',
  );
  if (fault !== undefined) throw invalidConfig(directory, fault.error);
  refuseOverriddenTags(host, path, tags, config.tags);
  // -iface alone removes an earlier -advertise.
  return more.length > 0 && more.every(({ name }) => name === 'iface')
    ? { ...config, advertise: undefined }
    : config;
}

function refuseOverriddenTags(
  { directory, files }: Host,
  path: string,
  tags: SetupRequest['tags'],
  effective: SetupRequest['tags'],
): void {
  const later = files
    .filter((file) => dirname(file.path) === directory && file.path > path)
    .flatMap(({ read }) => ('layer' in read ? read.layer : []));
  for (const [name, wanted] of tags) {
    const entry = later.findLast(
      ({ key, value }) => key === 'tags' && value instanceof Map && value.has(name),
    );
    const inFile = entry?.value instanceof Map ? entry.value.get(name) : wanted;
    if (inFile === wanted && effective.get(name) === wanted) continue;
    const where = inFile === wanted ? "The agent's flags or its 'role' key" : entry?.origin.at;
    throw fixable(
      `${where} would override the tag '${name}', so nothing was changed.`,
      'Change the tag there.',
    );
  }
}
