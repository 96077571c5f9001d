import { entriesOf, type Log, type Violation } from '../log.ts';
import { epochsIncrease, oneOwner } from './duty.ts';
import { jobGuarantees } from './jobs.ts';
import { unrecovered } from './recovery.ts';
import { Spans } from './spans.ts';

/** Every violation of a documented guarantee in a log, in the order of time. */
export function violationsIn(log: Log, leaseS: number): Violation[] {
  const spans = new Spans(log);
  return [
    ...oneOwner(log, spans, leaseS),
    ...epochsIncrease(log, spans, leaseS),
    ...jobGuarantees(log, spans),
    ...log.flatMap(({ type }, index) => (type === 'checkpoint' ? unrecovered(log.slice(0, index + 1)) : [])),
    ...entriesOf(log, 'broken').map(({ at, host, text }) => ({
      invariant: 'agent-runs',
      at,
      text: `${host} ${text}`,
    })),
  ].sort((a, b) => a.at - b.at);
}
