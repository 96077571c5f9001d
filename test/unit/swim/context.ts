import type { Millis } from '../../../src/base/machine.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SwimConfig } from '../../../src/swim/config.ts';
import { createContext } from '../../../src/swim/context.ts';
import type { SwimOptions, SwimStatus } from '../../../src/swim/delegate.ts';
import type { SwimFinding } from '../../../src/swim/findings.ts';
import { HERE } from '../../support/machines/lone-swim.ts';
import { facts } from '../../support/machines/serf-parts.ts';
import { SILENT_DELEGATE } from '../../support/machines/silent-delegate.ts';
import { swimConfig } from '../../support/machines/swim-node.ts';

/** The context of a node named `a`, for testing one part of the gossip layer without the others. */
export function swimBench(options: Partial<SwimConfig> = {}, overrides: Partial<SwimOptions> = {}) {
  const findings: SwimFinding[] = [];
  const context = createContext({
    config: swimConfig('a', HERE, { probeIntervalMs: 1_000, probeTimeoutMs: 500, ...options }),
    random: seededRandom(1),
    effects: { sendDatagram() {}, openStream: () => 0, writeStream() {}, closeStream() {} },
    delegate: SILENT_DELEGATE,
    onFinding: (finding) => void findings.push(finding),
    ...overrides,
  });
  const { members, deadlines } = context;
  const set = (name: string, status: SwimStatus, host = members.size + 1) => {
    const record = members.get(name) ?? members.insert(facts(name, host));
    members.setStatus(record, status, 0);
    return record;
  };
  /** Adds members that are named after their status, such as `dead0`. */
  const add = (count: number, status: SwimStatus) =>
    Array.from({ length: count }, (_, index) => set(`${status}${index}`, status).facts.name);
  const runUntil = (end: Millis): void => {
    for (let at = deadlines.next(); at <= end; at = deadlines.next()) deadlines.take(at)?.(at);
  };
  set('a', 'alive');
  return { context, findings, set, add, runUntil };
}
