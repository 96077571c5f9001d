// `join ADDRESS` on a host that lacks the cluster's key: prints a code, and waits for `admit`. The wait writes no file.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { formatDuration } from '../../base/duration.ts';
import { messageOf } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import { fixable, warn } from '../../base/message.ts';
import { startTimer } from '../../system/timers.ts';
import type { SetupContext, SetupFlags } from '../context.ts';
import { refuseAbsentMember } from '../former-cluster/absent-member.ts';
import { checkBeforeAdmission } from '../former-cluster/former-cluster.ts';
import { type AgentState, type Host, readHost } from '../host/host.ts';
import { type Miss, probe } from '../join/probe.ts';
import type { JoinToken } from '../join/token.ts';
import { refuseOtherCluster } from '../plan/keys.ts';
import { refuseBusyPort } from '../plan/plan.ts';
import { controlService } from '../set-up.ts';
import { admitCommand, readAddress, shownAddress } from './command-line.ts';
import { ANY_ADDRESS, awaitGrant, type Grant } from './listener.ts';

export interface AdmissionRequest {
  readonly host: Host;
  readonly agent: AgentState | undefined;
  readonly flags: SetupFlags & { readonly 'new-cluster': boolean };
  /** The join addresses on the command line. */
  readonly entries: readonly string[];
  /** The given addresses that have refused this host. */
  readonly misses: readonly Miss[];
  readonly waitMs: number;
}

/** Calls `join` with the key that a member has sent, and reports the result to that member. */
export async function joinByAdmission(
  request: AdmissionRequest,
  context: SetupContext,
  join: (token: JoinToken) => Promise<boolean>,
): Promise<boolean> {
  const { host, agent, flags } = request;
  // The operator must not admit a host that would then refuse the key.
  if (agent !== undefined) refuseOtherCluster(agent, undefined);
  if (flags['new-cluster']) checkBeforeAdmission(host, agent, request.entries, context);
  else await refuseAbsentMember(host, agent, 'join');
  const interrupted = context.interrupted('SIGHUP');
  // The agent has no live peer, and holds the only port that the members' firewalls are known to allow.
  if (agent !== undefined) await controlService('stop', 'This host has not joined, because');
  let grant: Grant | undefined;
  try {
    refuseBusyPort(await readHost(host.directory, context), host.config.bind);
    grant = await waitForKey(request, interrupted, context);
    const changed = await join({ key: grant.key, label: grant.label, addresses: [] });
    grant.report();
    return changed;
  } catch (error) {
    grant?.report(messageOf(error));
    if (agent !== undefined) await controlService('start', `${messageOf(error)} In addition,`);
    throw error;
  }
}

async function waitForKey(
  request: AdmissionRequest,
  interrupted: AbortSignal,
  context: SetupContext,
): Promise<Grant> {
  const { host, misses, waitMs } = request;
  const addresses = misses.map(({ address }) => address);
  const given = addresses.map(shownAddress).join(' or ');
  const needsInit = misses.every(({ reason }) => reason === 'closed');
  const address = shownAddress(await ownAddress(request));
  const ended = new AbortController();
  const timer = startTimer(() => ended.abort(), interrupted.aborted ? 0 : waitMs);
  interrupted.addEventListener('abort', () => ended.abort());
  let hasWarned = false;
  const grant = await awaitGrant({
    bind: host.config.bind,
    name: host.config.nodeName,
    signal: ended.signal,
    listening: (code) => {
      const { out, program } = context;
      out.line(
        needsInit
          ? `${given} has no cluster yet. To start one and admit this host, run this command there:`
          : `To admit this host, run this command on ${given} or another member:`,
      );
      out.line(`\n${admitCommand(program, { address, code }, needsInit)}\n`);
      out.line(`Waiting for up to ${formatDuration(waitMs)}. Press Ctrl-C to cancel.`);
    },
    // An attacker who has only read the code cannot answer at the address that the operator gave.
    objection: async ({ key, label }) => {
      if (!Array.isArray(await probe({ key, label, addresses }))) return undefined;
      if (!hasWarned) warn(context, `ignored a key that ${given} does not accept. Still waiting.`);
      hasWarned = true;
      return `It has asked to join ${given}, which does not answer to this cluster's key. It is still waiting.`;
    },
  }).finally(() => clearTimeout(timer));
  if (grant !== undefined) return grant;
  const cause = interrupted.aborted ? 'The wait was cancelled' : 'No member has admitted this host in time';
  throw fixable(
    `${cause}, so this host has not joined. Nothing was changed.`,
    'For a new code, repeat this command.',
  );
}

/** The address at which a member reaches the listener. */
async function ownAddress({ host: { config }, flags, misses }: AdmissionRequest): Promise<Address> {
  const { bind, advertise } = config;
  if (flags.advertise !== '') {
    const { host, port } = readAddress(flags.advertise, bind.port);
    return { ip: host, port };
  }
  if (advertise !== undefined) return { ip: advertise.ip, port: advertise.port ?? bind.port };
  const member = misses[0]?.address;
  if (member === undefined || !ANY_ADDRESS.includes(bind.ip)) return bind;
  return { ip: await sourceIp(member), port: bind.port };
}

/** The address from which this host reaches a member. Sends nothing. */
async function sourceIp({ ip, port }: Address): Promise<string> {
  const socket = createSocket(isIPv6(ip) ? 'udp6' : 'udp4');
  try {
    socket.connect(port, ip);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}
