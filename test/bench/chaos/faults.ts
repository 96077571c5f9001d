import { type Random, seededRandom, shuffle } from '../../../src/base/random.ts';
import { sleep } from '../fleet.ts';
import type { Host } from './host.ts';
import type { Lab } from './lab.ts';
import { type FaultName, ownersOf } from './log.ts';
import { pause, pick } from './workload.ts';

/** The share of the faults that hit the duty's owner. The others hit a random host. */
const OWNER_SHARE = 0.4;
const MAX_MAINTENANCE_TRIES = 60;

interface Context {
  readonly lab: Lab;
  readonly host: Host;
  readonly random: Random;
  /** Waits for as long as the fault lasts. */
  hold(): Promise<void>;
}

interface Fault {
  /** The parts of the host that the fault uses. Each part has one fault at a time. */
  readonly uses: readonly string[];
  /** Injects the fault, and undoes it. An agent that is down afterwards is started again. */
  inject(context: Context): Promise<unknown>;
}

/** A fault that is switched on and off. */
function toggled(part: string, set: (context: Context, isOn: boolean) => void): Fault {
  return {
    uses: [part],
    async inject(context) {
      set(context, true);
      await context.hold();
      set(context, false);
    },
  };
}

async function drain(hosts: readonly Host[], { hold, random }: Context): Promise<void> {
  await Promise.all(hosts.map((host) => sleep(random.below(30)).then(() => host.setMaintenance(true))));
  await hold();
  for (const host of hosts)
    for (let tries = 0; tries < MAX_MAINTENANCE_TRIES && !(await host.setMaintenance(false)); tries++)
      await sleep(1_000);
}

/** Drops the packets that match a rule on arrival at each host, for as long as the fault lasts. */
async function drop(
  table: string,
  rules: readonly (readonly [Host, string])[],
  { lab, hold }: Context,
): Promise<void> {
  for (const [{ name }, rule] of rules) {
    const chain = `chain input { type filter hook input priority 0; iifname eth0 ${rule} drop; }`;
    lab.net.shell(name, `nft 'table ip ${table} { ${chain}; }'`);
  }
  await hold();
  for (const [{ name }] of rules) lab.net.shell(name, `nft delete table ip ${table}`);
}

const FAULTS: Readonly<Record<FaultName, Fault>> = {
  kill: { uses: ['process'], inject: ({ host, hold }) => host.end('SIGKILL').then(hold) },
  stop: {
    uses: ['process'],
    inject: ({ host, hold, random }) => host.end(pick(['SIGINT', 'SIGTERM'] as const, random)).then(hold),
  },
  'lost-state': {
    uses: ['process', 'disk'],
    inject: ({ host, hold }) =>
      host
        .end('SIGKILL')
        .then(hold)
        .then(() => host.disk.erase()),
  },
  restart: { uses: ['process'], inject: ({ host }) => host.call('restart', {}) },
  stall: toggled('process', ({ host }, isOn) => host.signal(isOn ? 'SIGSTOP' : 'SIGCONT')),
  partition: {
    uses: ['network'],
    inject(context) {
      const { lab, host, random } = context;
      const apart = [...new Set([host, pick([host, pick(lab.hosts, random)], random)])];
      const rest = lab.hosts.filter((other) => !apart.includes(other));
      const deafen = (hosts: readonly Host[], to: readonly Host[]) =>
        hosts.map(
          (one) => [one, `ip saddr { ${to.map(({ name }) => lab.net.address(name)).join(', ')} }`] as const,
        );
      const [inward, outward] = [deafen(apart, rest), deafen(rest, apart)];
      const both = [...inward, ...outward];
      return drop(`partition_${host.name}`, pick([both, both, inward, outward], random), context);
    },
  },
  'packet-loss': {
    uses: ['network'],
    inject: (context) =>
      drop('loss', [[context.host, `numgen random mod 100 < ${5 + context.random.below(45)}`]], context),
  },
  maintenance: { uses: ['maintenance'], inject: (context) => drain([context.host], context) },
  'double-maintenance': {
    uses: ['maintenance'],
    inject(context) {
      const others = context.lab.hosts.filter((other) => other !== context.host);
      return drain([context.host, pick(others, context.random)], context);
    },
  },
  'failing-check': toggled('check', ({ host }, isOn) => host.setCheck(!isOn)),
  'slow-disk': toggled('disk', ({ host, random }, isOn) =>
    host.disk.setSyncDelay(isOn ? 500 + random.below(4_500) : 0),
  ),
  'full-disk': toggled('disk', ({ host }, isOn) => host.disk.setFull(isOn)),
  'read-only-disk': toggled('disk', ({ host }, isOn) => host.disk.setReadOnly(isOn)),
  'clock-step': toggled('clock', ({ host, random }, isOn) =>
    host.disk.setClockOffset(isOn ? pick([-7_200, -60, -5, 5, 60, 7_200], random) : 0),
  ),
};

/** Injects overlapping faults until the signal aborts, about one per `gapS` seconds, and waits until all are undone. */
export async function injectFaults(lab: Lab, seed: number, gapS: number, signal: AbortSignal): Promise<void> {
  const plan = seededRandom(seed, 'faults');
  const busy = new Set<string>();
  const injected: Promise<void>[] = [];
  const inject = async (fault: FaultName, random: Random): Promise<void> => {
    const { uses, inject: run } = FAULTS[fault];
    const partsOf = ({ name }: Host): string[] => uses.map((part) => `${name} ${part}`);
    const free = lab.hosts.filter((host) => !partsOf(host).some((part) => busy.has(part)));
    const [owner] = random.float() < OWNER_SHARE ? ownersOf(lab.log) : [];
    const host =
      free.find(({ name }) => name === owner) ?? pick(free.length > 0 ? free : [undefined], random);
    if (host === undefined) return;
    for (const part of partsOf(host)) busy.add(part);
    lab.record(host.name, { type: 'fault', fault });
    // The first second lets a killed agent's children exit, which releases the lock of the state directory.
    await run({ lab, host, random, hold: () => sleep(1_000).then(() => pause(random, 0, 14, signal)) });
    lab.record(host.name, { type: 'fault-end', fault });
    if (uses.includes('process') && !host.isUp) await host.start();
    for (const part of partsOf(host)) busy.delete(part);
  };
  // Every kind occurs once before any occurs again.
  const deck: FaultName[] = [];
  while (!signal.aborted) {
    if (deck.length === 0) {
      deck.push(...(Object.keys(FAULTS) as FaultName[]));
      shuffle(deck, plan);
    }
    injected.push(inject(deck.pop() as FaultName, seededRandom(seed, `fault ${injected.length}`)));
    await pause(plan, 0, 2 * gapS, signal);
  }
  await Promise.all(injected);
}
