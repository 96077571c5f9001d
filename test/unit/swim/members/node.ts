import type { SwimConfig } from '../../../../src/swim/config.ts';
import type { MemberFacts, SwimDelegate } from '../../../../src/swim/delegate.ts';
import { ownFacts } from '../../../../src/swim/members/claims.ts';
import { DeathRepeater } from '../../../../src/swim/members/death-repeats.ts';
import { Membership } from '../../../../src/swim/members/membership.ts';
import { Mover } from '../../../../src/swim/members/mover.ts';
import { Moves } from '../../../../src/swim/members/moves.ts';
import { Revivals } from '../../../../src/swim/members/revivals.ts';
import { Tombstones } from '../../../../src/swim/members/tombstones.ts';
import type { Moved } from '../../../../src/swim/messages/messages.ts';
import { Contacts } from '../../../../src/swim/probe/pings.ts';
import { SuspectPings } from '../../../../src/swim/probe/suspect-pings.ts';
import { SuspicionRepeater } from '../../../../src/swim/probe/suspicion-repeats.ts';
import { recordingBench } from '../recording.ts';

/** The membership of a node named `a` that neither probes nor gossips. */
export function membershipBench(config: Partial<SwimConfig> = {}, delegate: Partial<SwimDelegate> = {}) {
  const bench = recordingBench(config, delegate);
  const { context, acks, sender } = bench;
  const contacts = new Contacts(context, acks, sender);
  const pings = new SuspectPings(context, acks, sender);
  const repeater = new SuspicionRepeater(context, pings);
  const tombstones = new Tombstones(context);
  const moves = new Moves(context, (...ping) => contacts.ping(...ping));
  const tcpPings: ((now: number, isAnswered: boolean) => void)[] = [];
  const revivals = new Revivals(context, {
    contacts,
    pingOverTcp: (_now, _target, ended) => tcpPings.push(ended),
    accept: (now, claim) => membership.alive(now, claim),
  });
  const membership = new Membership(
    context,
    tombstones,
    pings,
    repeater,
    moves,
    new DeathRepeater(context, sender),
    revivals,
  );
  const mover = new Mover(context, { membership, contacts, sender });
  membership.announce(0, ownFacts(context.config, new Uint8Array(0)));
  bench.notices.length = 0;
  const alive = (facts: MemberFacts, incarnation: number, moved?: Moved, now = 0): void =>
    membership.alive(now, { facts, incarnation, moved, bootstrap: false });
  const answerPings = (now = 0): void => {
    for (const { seqNo } of bench.take('ping')) if (!contacts.ack(now, seqNo)) pings.ack(now, seqNo);
  };
  /** Removes the recorded notices, and returns their types. */
  const takeNotices = () => bench.notices.splice(0).map(({ type }) => type);
  return {
    ...bench,
    membership,
    moves,
    mover,
    contacts,
    pings,
    tombstones,
    revivals,
    tcpPings,
    alive,
    answerPings,
    takeNotices,
  };
}
