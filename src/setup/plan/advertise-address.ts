// Decides which address a host advertises after `init` or `join`.

import { isDeepStrictEqual } from 'node:util';
import type { AgentConfig } from '../../agent/config/config.ts';
import { addressOptions } from '../../agent/start/node.ts';
import type { Message } from '../../base/message.ts';
import {
  defaultInterface,
  hostAddresses,
  isPrivate,
  routableAmong,
} from '../../runtime/network/interfaces.ts';
import type { Route } from '../../runtime/network/route.ts';
import { automaticAddress, isAutomatic } from '../../runtime/node-options.ts';
import { type AgentState, addressOf } from '../host/host.ts';
import type { Answer } from '../join/probe.ts';

export interface AddressPlan {
  /** Undefined if the saved route stays as it is. */
  readonly route: Route | undefined;
  /** The address that an agent with the new configuration advertises. Undefined if the host has none. */
  readonly ip: string | undefined;
  readonly port: number;
  /** Explains the choice, unless it was obvious. */
  readonly note: Message | undefined;
}

/** @param answer absent for `init` */
export function planAddress(
  config: AgentConfig,
  agent: AgentState | undefined,
  answer?: Answer,
): AddressPlan {
  const { port = config.bind.port } = config.advertise ?? config.bind;
  if (!isAutomatic(addressOptions(config))) {
    // A fixed address overrides the route, which then only records that the host has joined a cluster.
    const route = answer && config.route === undefined ? joinRoute(config, agent, answer) : undefined;
    // That record must not change the address that the host gets if the fixed one is removed.
    const isNeutral = addressWith(config, route) === addressWith(config, undefined);
    return {
      route: isNeutral ? route : undefined,
      ip: (config.advertise ?? config.bind).ip,
      port,
      note: undefined,
    };
  }
  const found = answer === undefined ? publicRoute(config, agent) : joinRoute(config, agent, answer);
  const route = isDeepStrictEqual(found, config.route) ? undefined : found;
  const running = agent?.self && addressOf(agent.self).ip;
  const ip = (found === undefined ? running : undefined) ?? addressWith(config, found ?? config.route);
  const all = routableAmong(hostAddresses());
  const chosen = all.find((candidate) => candidate.ip === ip);
  if (chosen === undefined) return { route, ip, port, note: undefined };
  const others = all
    .filter((candidate) => candidate !== chosen)
    .map((candidate) => `${candidate.ip} (${candidate.name})`);
  const isPublic = !isPrivate(chosen.ip);
  const choice = `This host advertises ${isPublic ? 'the public address ' : ''}${ip} (${chosen.name}).`;
  const sentences = [
    isPublic && 'That choice is saved. In your firewall, allow the gossip port only from the other members.',
    others.length > 0 && `It also has ${others.join(', ')};`,
    others.length > 0 &&
      'to choose another address, repeat this command with -iface NAME or -advertise ADDRESS.',
  ].filter((sentence) => sentence !== false);
  return { route, ip, port, note: sentences.length > 0 ? [choice, ...sentences] : undefined };
}

function addressWith(config: AgentConfig, route: Route | undefined): string | undefined {
  try {
    return automaticAddress({ ...addressOptions(config), route });
  } catch {
    return undefined;
  }
}

/** The route for the first host of a cluster, if its addresses are all public or belong to container bridges. */
function publicRoute(config: AgentConfig, agent: AgentState | undefined): Route | undefined {
  const all = routableAmong(hostAddresses());
  const usual = addressWith(config, config.route);
  if (all.some(({ ip }) => ip === usual) || (agent?.peers.length ?? 0) > 0) return undefined;
  const uplink = defaultInterface();
  const chosen = all.find(({ name }) => name === uplink) ?? all[0];
  return chosen && { interface: chosen.name };
}

function joinRoute(config: AgentConfig, agent: AgentState | undefined, answer: Answer): Route | undefined {
  const all = hostAddresses();
  const peer = answer.address.ip;
  const listed = answer.members.get(agent?.name ?? config.nodeName);
  // A member that works keeps its address.
  const isListed = listed?.state === 'alive' && all.some(({ ip }) => ip === listed.address.ip);
  if ((isListed && agent?.isReached !== false) || all.some(({ ip }) => ip === peer)) return undefined;
  const name = all.find(({ ip }) => ip === answer.localIp)?.name;
  if (name === undefined || !routableAmong(all).some((candidate) => candidate.name === name))
    return undefined;
  const route = { interface: name, peer };
  // Another member on the same network is no reason to rewrite the file.
  const isSame =
    config.route?.interface === name && addressWith(config, config.route) === addressWith(config, route);
  return isSame ? config.route : route;
}
