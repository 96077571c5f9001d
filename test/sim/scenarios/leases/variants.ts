import { DUTY_VARIANTS } from '../../agents/duties/variants.ts';
import { tryAgents } from '../../agents/trial.ts';
import { tryProposers } from './trial.ts';

/** `proposer` runs the protocol alone, and `combined` runs whole agents with all features. */
export type VariantName = 'proposer' | keyof typeof DUTY_VARIANTS | 'combined';
export const VARIANT_NAMES = [
  'proposer',
  ...Object.keys(DUTY_VARIANTS),
  'combined',
] as readonly VariantName[];

export interface LeaseTrial {
  readonly violation: { readonly check: string; readonly text: string } | undefined;
  /** How often a host began to act with a new epoch. */
  readonly tenures: number;
}

/** The cheap variant gets most of the seeds. */
export function variantOf(seed: number): VariantName {
  const costly = [
    'duty',
    'planned',
    'duty',
    'disks',
    'duty',
    'upgrade',
    'address',
    'address-upgrade',
  ] as const;
  return costly[seed % 30] ?? 'proposer';
}

export async function tryLeases(
  seed: number,
  {
    variant = variantOf(seed),
    trace,
  }: { variant?: VariantName; trace?: ((line: string) => void) | undefined } = {},
): Promise<LeaseTrial> {
  if (variant === 'proposer') return tryProposers(seed, trace);
  const { violation, counts } = await tryAgents(seed, {
    ...(variant !== 'combined' && DUTY_VARIANTS[variant]),
    trace,
  });
  return { violation, tenures: counts.get('duty: new owner') ?? 0 };
}
