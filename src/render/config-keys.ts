import type { BlockFields } from '../base/config-spec.ts';
import { MEMBER_FIELDS } from '../handlers/config-keys.ts';
import { POLICY_FIELDS } from '../policy/config-keys.ts';

/** The fields of one entry of `renderers`; docs/renderers.md explains them with examples. */
export const RENDERER_FIELDS = {
  template: { type: 'string', doc: 'Absolute path of the template.' },
  target: { type: 'string', doc: 'Absolute path of the file that is kept. Links are followed.' },
  mode: {
    type: 'string',
    default: '0644',
    doc: 'Mode of a file that is new; one that is there keeps mode, owner and attributes.',
  },
  in_place: {
    type: 'bool',
    default: false,
    doc: 'Write over the file that is there instead of putting another in its place. For a file that containers mount by itself: they keep the one they have.',
  },
  block: {
    type: 'block',
    optional: true,
    doc: 'Keep only the lines between two markers and leave all others alone; the whole file unless stated.',
    fields: {
      comment: { type: 'string', default: '#', doc: 'What a comment begins with in this file.' },
      begin: {
        type: 'string',
        defaultText: '`# BEGIN reeve NAME`',
        doc: 'The line above the block; the default begins with `comment`.',
      },
      end: { type: 'string', defaultText: '`# END reeve NAME`', doc: 'The line below the block.' },
      unique: {
        type: 'string',
        choices: ['name', 'addr'],
        defaultText: 'none',
        doc: 'Leaves a member out when a line outside the block already holds this field of it as a word, in whatever case, or another member spells it in small letters.',
      },
      domain: {
        type: 'string',
        defaultText: 'none',
        doc: 'For `unique`: names count with and without this domain, so that `db1` and `db1.DOMAIN` are one. For templates that write both.',
      },
    },
  },
  unique: {
    type: 'string',
    choices: ['name', 'addr'],
    defaultText: 'none',
    doc: 'Leaves a member out when another one spells this field of it otherwise, in small letters if one of them does.',
  },
  domain: {
    type: 'string',
    defaultText: 'none',
    doc: 'For `unique`: names count with and without this domain, as for `block.domain`.',
  },
  members: {
    type: 'block',
    doc: 'Which members the template sees.',
    fields: {
      ...MEMBER_FIELDS,
      statuses: {
        type: 'strings',
        defaultText: '`alive`',
        doc: 'Which members by status: alive, leaving, left, failed.',
      },
      service: {
        ...MEMBER_FIELDS.service,
        doc: '`in` leaves out members that are in maintenance or fail their checks.',
      },
    },
  },
  fields: {
    type: 'map',
    doc: 'For each field of a member (`name`, `addr`, `port`, `status`, `tags.NAME`; `?` behind it when it may be missing) a grammar or a `/regular expression/` that its whole value must match; a member with another value is left out and reported.',
  },
  vars: { type: 'map', doc: 'Texts for the template, as `vars.NAME`.' },
  check: {
    type: 'strings',
    defaultText: 'none',
    doc: 'Program and arguments that must accept the new file (`{staged}`) before it is put in place.',
  },
  leave_out_rejected: {
    type: 'bool',
    default: false,
    doc: 'If `check` fails, run it on subsets of the members, leave out those that make it fail (at most 16), and write the file for the others.',
  },
  reload: {
    type: 'strings',
    defaultText: 'none',
    doc: 'Program and arguments to run after the file changed.',
  },
  verify: {
    type: 'strings',
    defaultText: 'none',
    doc: 'Program and arguments that must succeed after the reload; otherwise the old file comes back.',
  },
  timeout: { type: 'duration', min: 1, default: '30s', doc: 'Longest run of each of these commands.' },
  ...POLICY_FIELDS,
} as const satisfies BlockFields;
