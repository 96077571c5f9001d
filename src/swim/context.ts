import { Counters } from '../base/counters.ts';
import { Deadlines } from '../base/deadlines.ts';
import type { NetworkEffects } from '../base/machine.ts';
import type { Random } from '../base/random.ts';
import type { Trace } from '../base/trace.ts';
import type { EnvelopeConfig } from '../wire/envelope.ts';
import { Awareness } from './awareness.ts';
import { BroadcastQueue } from './broadcasts/queue.ts';
import { envelopeOf, plainConfig, type SwimConfig, usesEagerPush } from './config.ts';
import type { SwimDelegate, SwimOptions } from './delegate.ts';
import type { Findings, SwimFinding } from './findings.ts';
import { Rings } from './members/rings.ts';
import { MemberTable } from './members/table.ts';
import { isReeve } from './members/versions.ts';

/** The state that the parts of the gossip layer share. */
export interface SwimContext {
  /** `addr` changes when this node moves. */
  readonly config: SwimConfig & { addr: Uint8Array };
  readonly envelope: EnvelopeConfig;
  readonly random: Random;
  readonly effects: NetworkEffects;
  readonly delegate: SwimDelegate;
  readonly trace: Trace | undefined;
  readonly onFinding: Findings<SwimFinding> | undefined;
  readonly counters: Counters;
  readonly deadlines: Deadlines;
  readonly members: MemberTable;
  /** The queue of membership claims that wait to be gossiped. */
  readonly queue: BroadcastQueue;
  readonly awareness: Awareness;
  /** This node's successors for eager push. */
  readonly rings: Rings;
}

/** Creates the context of a node with no members and empty queues. */
export function createContext(options: SwimOptions): SwimContext {
  const { random, effects, delegate, trace, onFinding } = options;
  const config = plainConfig(options.config);
  const rings = new Rings(config.name, (visit) => {
    members.each((facts, _incarnation, status) => {
      if (status === 'alive' || status === 'suspect') visit(facts.name, isReeve(facts.vsn));
    });
  });
  const members = new MemberTable(
    random,
    ({ name, vsn }) => rings.changed(name, isReeve(vsn)),
    (name) => effects.factsChanged?.(name),
  );
  return {
    config,
    envelope: envelopeOf(config),
    random,
    effects,
    delegate,
    trace,
    onFinding,
    counters: new Counters(options.metrics),
    deadlines: new Deadlines(),
    members,
    queue: new BroadcastQueue(usesEagerPush(config)),
    awareness: new Awareness(
      config.lifeguard.localHealth ? config.awarenessMaxMultiplier : 1,
      config.deaths.asksBack,
    ),
    rings,
  };
}
