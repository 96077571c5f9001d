// The parts of the latency table that the text report and the HTML report share.

import type { Percentiles, Results } from './results.ts';

export type LatencyRow = readonly [label: string, times: Percentiles];

/** Separates killed agents from power losses if a simulation has both, because their times differ widely. */
export function causeRows({ detection: { killed, power_loss: powerLoss } }: Results): LatencyRow[] {
  if (killed.count === 0 || powerLoss.count === 0) return [];
  return [
    ['killed agent, all members', killed.all],
    ['power loss, all members', powerLoss.all],
  ];
}

export function partitionRows({ partitions }: Results): LatencyRow[] {
  return [
    ['isolated node detected, by first', partitions.isolated.first],
    ['isolated node detected, by all', partitions.isolated.all],
    ['rest detected, by first isolated', partitions.others.first],
    ['rest detected, by all isolated', partitions.others.all],
  ];
}

/** Returns the sentences without which a reader would misjudge the detection times. */
export function detectionNotes({ detection, partitions: { isolated, others } }: Results): string[] {
  const notes: string[] = [];
  if (detection.killed.count > 0 && detection.power_loss.count === 0) {
    notes.push(
      'A killed agent is detected quickly, because its host still refuses connections. A power loss takes longer; simulate it with -power-loss.',
    );
  }
  if (isolated.unknown_to_some > 0) {
    notes.push(
      `During the partition, ${isolated.unknown_to_some} of ${isolated.count} isolated nodes were not detected by all other nodes.`,
    );
  }
  if (others.unknown_to_some > 0) {
    notes.push(
      `During the partition, ${others.unknown_to_some} of ${others.count} other nodes were not detected by all isolated nodes.`,
    );
  }
  return notes;
}
