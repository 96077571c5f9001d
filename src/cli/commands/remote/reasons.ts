// The words for a member that has not sent a reply. Errors travel as codes, because their texts may quote commands.

import type { MemberAnswer, MemberState } from '../../../api/remote.ts';
import { printable } from '../../style.ts';

export interface Reason {
  /** A few words, for a list. */
  readonly brief: string;
  readonly fix?: string;
  /** True if the host still accepts its own operator's command. That does not help `diff`, which needs several hosts. */
  readonly worksLocally?: true;
}

const STATES: Readonly<Record<Exclude<MemberState, 'answered' | 'error'>, Reason>> = {
  stopped: { brief: 'stopped', fix: 'repeat the command when the agent is back' },
  failed: { brief: 'down', fix: 'repeat the command when the agent is back' },
  unreachable: { brief: 'unreachable', fix: 'check the load, and that TCP is open on the gossip port' },
  silent: { brief: 'no answer in time', fix: "the request may still take effect; see 'reeve health -all'" },
  old: { brief: 'runs reeve 3.0.0 or older', fix: 'upgrade it', worksLocally: true },
  serf: { brief: 'Serf' },
  library: { brief: 'an application' },
};

const ERRORS = new Map<string, Reason>(
  Object.entries({
    ERR_REMOTE_PLAIN: {
      brief: 'refused, because it accepts gossip without a key',
      fix: "encrypt the cluster and leave 'gossip_verify_incoming' on",
      worksLocally: true,
    },
    ERR_REMOTE_ADMIN: {
      brief: "refused, because 'remote_admin' is not set there",
      fix: 'run the command on that host, or set "remote_admin": true there and reload',
    },
    ERR_REMOTE_REQUEST: { brief: 'refused, because members may not make this request' },
    ERR_HANDLER_UNKNOWN: { brief: 'no such handler' },
    ERR_HANDLER_NOT_LOST: { brief: 'this event is not lost' },
    ERR_HANDLER_OVERTAKEN: {
      brief: 'not run, because a later event has overtaken the lost one, and a rerun could undo it',
    },
    ERR_HANDLER_PENDING: {
      brief: 'not run, because the handler has not finished a later event of this name',
      fix: 'wait for its result',
    },
    ERR_HANDLER_REFUSED: {
      brief: "not run, because the agent is stopping, or the handler's queue is full",
      fix: 'try again',
    },
    ERR_DIRECT_LIMIT: { brief: 'its answer is too large', fix: 'select fewer hosts' },
    ERR_DIRECT_MESSAGE: { brief: 'its answer is invalid' },
  }),
);

export function reasonOf({ state, code = '' }: MemberAnswer): Reason {
  if (state !== 'answered' && state !== 'error') return STATES[state];
  return ERRORS.get(code) ?? { brief: `failed with ${printable(code)}`, fix: "see the agent's log there" };
}

export function reasonText({ brief, fix, worksLocally }: Reason): string {
  if (fix === undefined) return brief;
  return `${brief}; ${fix}${worksLocally ? ', or run the command on that host' : ''}`;
}
