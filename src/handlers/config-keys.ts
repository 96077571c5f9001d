import type { BlockFields } from '../base/config-spec.ts';
import { POLICY_FIELDS } from '../policy/config-keys.ts';
import { SELF_RULES, SERVICE_RULES } from '../policy/view.ts';
import { HANDLER_KINDS, OVERFLOW_RULES } from './supervised.ts';

/** The fields of one entry of `handlers`; docs/handlers.md explains them with examples. */

/** Which members a handler is about. */
export const MEMBER_FIELDS = {
  name: { type: 'string', doc: 'Regular expression that the whole name of a member must match.' },
  tags: { type: 'map', doc: 'For each tag a regular expression that its whole value must match.' },
  self: {
    type: 'string',
    choices: SELF_RULES,
    default: 'include',
    doc: 'Whether this node counts like any other, alone, or not at all.',
  },
  statuses: {
    type: 'strings',
    defaultText: '`alive`',
    doc: 'For `state`: which members are in the view, by status (alive, leaving, left, failed).',
  },
  service: {
    type: 'string',
    choices: SERVICE_RULES,
    default: 'any',
    doc: 'For `state`: `in` leaves out members that are in maintenance or fail their checks.',
  },
} as const satisfies BlockFields;

export const HANDLER_FIELDS = {
  run: { type: 'string', doc: 'A command for `/bin/sh -c`. Either this or `command`.' },
  command: { type: 'strings', doc: 'A program and its arguments, started without a shell.' },
  kind: {
    type: 'string',
    choices: HANDLER_KINDS,
    default: 'classic',
    doc: 'One run for each event, one process fed all events, or runs on the whole view.',
  },
  events: {
    type: 'strings',
    default: ['*'],
    doc: 'Which events, as in `event_handlers`: `member-join`, `user:deploy`, `query:load`. Not for `state`.',
  },
  members: { type: 'block', fields: MEMBER_FIELDS, doc: 'Which members; events about no member pass.' },
  timeout: {
    type: 'duration',
    defaultText: '`handler_timeout`',
    doc: 'Longest run; for `persistent` the longest wait for an acknowledgement or for input to be taken. 0 for no limit.',
  },
  stop_grace: { type: 'duration', default: '5s', doc: 'Between TERM and KILL.' },
  queue: {
    type: 'block',
    doc: 'Events that wait for the handler.',
    fields: {
      limit: { type: 'int', min: 1, max: 100_000, default: 1024, doc: 'How many may wait.' },
      overflow: {
        type: 'string',
        choices: OVERFLOW_RULES,
        default: 'drop-oldest',
        doc: 'Which one is lost when one more comes; counted and logged.',
      },
    },
  },
  retry: {
    type: 'block',
    doc: 'What follows a failed run; for `persistent` the pauses before the process is started again.',
    fields: {
      attempts: {
        type: 'int',
        min: 0,
        max: 1_000,
        defaultText: '`1`; `persistent` `0`',
        doc: 'Runs for one event in all, 0 for no end; for `persistent` times that one event is sent. Not for `state`.',
      },
      backoff: {
        type: 'duration',
        min: 10,
        default: '1s',
        doc: 'The first pause; each further one is twice as long.',
      },
      max_backoff: { type: 'duration', min: 10, default: '1m', doc: 'The longest pause.' },
      jitter: {
        type: 'number',
        min: 0,
        max: 1,
        default: 0.2,
        doc: 'Share by which a pause varies at random.',
      },
    },
  },
  concurrency: {
    type: 'int',
    min: 1,
    max: 64,
    default: 1,
    doc: 'Runs at a time; more than one gives up the order. For `classic` only.',
  },
  user: { type: 'string', doc: 'User to run as, with all groups of that user; needs `setpriv`.' },
  directory: { type: 'string', defaultText: "the agent's", doc: 'Working directory.' },
  environment: {
    type: 'block',
    doc: "Variables besides Serf's own. Secrets of the agent are never handed down.",
    fields: {
      inherit: {
        type: 'strings',
        defaultText: 'all',
        doc: "Names of the agent's variables that the handler gets, and no other ones.",
      },
      set: { type: 'map', doc: 'Variables with values of their own.' },
    },
  },
  rerun_interrupted: {
    type: 'bool',
    default: false,
    doc: 'Run once again, at the next start, what an agent that died did not finish. For `classic`; needs a state directory.',
  },
  ...ofStateHandlers(POLICY_FIELDS),
  acknowledge: {
    type: 'bool',
    default: false,
    doc: 'For `persistent`: the process answers each event with `{"ack": ID}`; what it did not is sent again.',
  },
  in_flight: {
    type: 'int',
    min: 1,
    max: 10_000,
    default: 256,
    doc: 'For `persistent` with `acknowledge`: how many events may be unanswered.',
  },
} as const satisfies BlockFields;

function ofStateHandlers<F extends BlockFields>(fields: F): F {
  const entries = Object.entries(fields).map(([name, field]) => {
    const doc = `For \`state\`: ${field.doc.charAt(0).toLowerCase()}${field.doc.slice(1)}`;
    return [name, { ...field, doc }];
  });
  return Object.fromEntries(entries) as F;
}

/** Fields that mean something to some kinds only: stating one elsewhere would be without effect, so it is refused. */
export const FIELDS_OF_KINDS: Readonly<Record<string, readonly string[]>> = {
  concurrency: ['classic'],
  rerun_interrupted: ['classic'],
  acknowledge: ['persistent'],
  in_flight: ['persistent'],
  events: ['classic', 'persistent'],
  queue: ['classic', 'persistent'],
  resync: ['state'],
  guards: ['state'],
  wait: ['state'],
  splay: ['state'],
};
