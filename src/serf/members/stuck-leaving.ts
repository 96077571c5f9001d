import type { Millis } from '../../base/machine.ts';
import type { SerfContext } from '../context.ts';
import { leaveCodec } from '../messages.ts';
import type { SerfMembers, SerfMemberView } from './table.ts';

/** The notice is repeated because the datagram may be lost. */
const MAX_NOTICES = 4;
const NOTICE_INTERVAL_MS = 1_000;
/**
 * A member that stays `leaving` for this many times the maximum duration of a leave is reset to `alive` (serf.md 8.2).
 */
const OVERDUE = 3;

/**
 * Schedules the checks of whether a member is stuck in `leaving`. A member can get stuck if it was wrongly declared to
 * be leaving and its refutation was ignored.
 */
export function watchLeave(now: Millis, context: SerfContext, table: SerfMembers, name: string): void {
  const { config, deadlines } = context;
  const maxLeaveMs = 2 * config.broadcastTimeoutMs + config.leavePropagateDelayMs;
  const key = `leaving:${name}`;
  const reset = (due: Millis): void => {
    // A suspicion can outlast the wait. A reset would then undo the force-leave of a dead member.
    if (context.swim.members.get(name)?.status === 'suspect') deadlines.set(key, due + maxLeaveMs, reset);
    else table.overdue(name);
  };
  deadlines.set(key, now + maxLeaveMs, (due) => {
    if (table.overdue(name)) deadlines.set(key, due + (OVERDUE - 1) * maxLeaveMs, reset);
  });
}

/**
 * Sends a leave intent to the member that it names, because the member may have missed the broadcast during a reboot or a
 * short partition (serf.md 6.5). A live member refutes the intent, and a member that is really leaving ignores it.
 */
export function notifyOfLeave(
  now: Millis,
  context: SerfContext,
  members: SerfMemberView,
  node: string,
): void {
  const schedule = (at: Millis, remaining: number): void =>
    context.deadlines.set(`leave-notice:${node}`, at, (due) => {
      const member = members.get(node);
      if (member?.status !== 'leaving') return;
      const intent = leaveCodec.encode({ ltime: member.statusLTime, node, prune: false });
      context.swim.sendUser(member.facts.address, intent, node);
      if (remaining > 1) schedule(due + NOTICE_INTERVAL_MS, remaining - 1);
    });
  schedule(now, MAX_NOTICES);
}
