import { ipText } from '../../base/address.ts';
import { bytesOfText } from '../../base/bytes.ts';
import type { MemberInfo } from '../../events/event.ts';
import { memberLine } from '../../system/scripts/member-line.ts';

/** One run of a duty's program, or of its `verify` or `rank` command. */
export interface DutyCall {
  readonly name: string;
  readonly transition: 'acquired' | 'lost' | 'verify' | 'rank';
  /** The sequence number of this node's claim on the duty; 0 if this node has never held the duty. */
  readonly epoch: number;
  readonly self: MemberInfo;
  /** The length of the lease that is in effect, or 0 if no lease is in effect. */
  readonly leaseMs?: number;
  readonly voters?: readonly string[];
  /** The IP addresses of the other alive members that have the duty configured. */
  readonly candidates?: readonly string[];
  /** For `lost`: whether the loss is a planned handover. */
  readonly reason?: 'handover' | 'lost';
  /** For a planned handover: the IP address of the next owner. Undefined if the address is unknown. */
  readonly successor?: string | undefined;
}

/** Builds the environment variables and the line of standard input for a duty's program. */
export function dutyWork(call: DutyCall) {
  const { name, transition, epoch, self, leaseMs = 0, voters = [], candidates = [], successor = '' } = call;
  return {
    input: bytesOfText(memberLine(self)),
    about: new Map([
      ['SERF_EVENT', `duty-${transition}`],
      ['REEVE_DUTY', name],
      ['REEVE_DUTY_EPOCH', epoch === 0 ? '' : String(epoch)],
      ['REEVE_SELF_ADDR', ipText(self.addr) ?? ''],
      ['REEVE_DUTY_LEASE_MS', leaseMs === 0 ? '' : String(Math.round(leaseMs))],
      ['REEVE_DUTY_VOTERS', voters.join(',')],
      ['REEVE_DUTY_CANDIDATES', candidates.join(' ')],
      ['REEVE_DUTY_REASON', transition === 'lost' ? (call.reason ?? 'lost') : ''],
      ['REEVE_DUTY_SUCCESSOR', successor],
    ]),
    subject: `duty-${transition}`,
  };
}
