import type { SimNodeConfig } from '../../../src/sim/cluster/node-config.ts';
import { type LifeguardParts, SWIM_DEFAULTS, type SwimConfig } from '../../../src/swim/config.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';

/** One way of running the same experiment. */
export interface Arm {
  readonly id: string;
  readonly label: string;
  readonly parts: LifeguardParts;
  /** Lifeguard's alpha: suspicionMult. */
  readonly alpha: number;
  /** What our agents do beyond memberlist; the arms of the paper have none of it. */
  readonly beyond: Partial<SwimConfig>;
}

const ALL = SWIM_DEFAULTS.lifeguard;
const NONE: LifeguardParts = { localHealth: false, dynamicSuspicion: false, buddySystem: false };
/** K, the confirmations wanted, is 3 in the paper; memberlist's is alpha - 2, so this alpha gives the paper's. */
const PAPER_ALPHA = 5;

const arm = (id: string, label: string, parts: Partial<LifeguardParts>): Arm => {
  return { id, label, parts: { ...NONE, ...parts }, alpha: PAPER_ALPHA, beyond: MEMBERLIST_ONLY };
};

/** The arms of the Lifeguard tables, the first one is what the others are compared with. */
export const ARMS: readonly Arm[] = [
  arm('swim', 'SWIM alone', {}),
  arm('lha-probe', 'LHA-Probe', { localHealth: true }),
  arm('lha-suspicion', 'LHA-Suspicion', { dynamicSuspicion: true }),
  arm('buddy', 'Buddy System', { buddySystem: true }),
  arm('lifeguard', 'Lifeguard, all three', ALL),
  { ...arm('serf', 'Lifeguard, α = 4, as Serf runs', ALL), alpha: 4 },
  { id: 'shipped', label: 'Reeve, α = 4', parts: ALL, alpha: 4, beyond: {} },
];

/** The arm of this id. */
export function armOf(id: string): Arm {
  const found = ARMS.find((one) => one.id === id);
  if (found === undefined) throw new Error(`no arm ${id}; there are ${ARMS.map((one) => one.id).join(', ')}`);
  return found;
}

/** Settings of every node of an arm: Serf's lan profile but for what the arm says; uncompressed, which spares time. */
export function settingsOf({ parts, alpha, beyond }: Arm): SimNodeConfig {
  return {
    profile: 'lan',
    snapshot: false,
    // Every failure is to be counted, also of members that come and go.
    serf: { steadyMs: 0 },
    swim: { ...beyond, lifeguard: parts, suspicionMult: alpha, enableCompression: false },
  };
}
