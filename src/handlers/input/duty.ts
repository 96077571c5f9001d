import { ipText } from '../../base/address.ts';
import type { MemberInfo } from '../../events/event.ts';
import { handlerInput } from './stdin.ts';

/** Something that the program of a duty has to hear. */
export interface DutyCall {
  /** The duty's. */
  readonly name: string;
  readonly transition: 'acquired' | 'lost';
  /** 0: this node never had it. */
  readonly epoch: number;
  readonly self: MemberInfo;
}

/** What the program of a duty is given: variables, and a line on standard input. */
export function dutyWork({ name, transition, epoch, self }: DutyCall) {
  return {
    input: handlerInput({ type: 'member-update', members: [self] }),
    about: new Map([
      ['SERF_EVENT', `duty-${transition}`],
      ['REEVE_DUTY', name],
      ['REEVE_DUTY_EPOCH', epoch === 0 ? '' : String(epoch)],
      ['REEVE_SELF_ADDR', ipText(self.addr) ?? ''],
    ]),
    subject: `duty-${transition}`,
  };
}
