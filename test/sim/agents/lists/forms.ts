import type { Host } from '../host.ts';
import { byAddress, byName, copying, inMemory, pairByAddress, untilReap } from './kinds.ts';
import { List } from './list.ts';

const JOIN = ['member-join'];
const REMOVALS = ['member-leave', 'member-failed'];

/** The set-ups that can maintain a list. Each entry has the kind of script, and one array of events per handler. */
export const FORMS = {
  script: [byName, [...JOIN, ...REMOVALS]],
  pair: [byName, JOIN, REMOVALS],
  updated: [byName, ['*']],
  address: [byAddress, [...JOIN, ...REMOVALS]],
  'address-pair': [pairByAddress, JOIN, REMOVALS],
  copy: [copying, JOIN, REMOVALS],
  reap: [untilReap, ['*']],
  hosts: [untilReap, [...JOIN, 'member-update', 'member-leave', 'member-reap']],
  memory: [inMemory, [...JOIN, ...REMOVALS]],
} as const;

export type Form = keyof typeof FORMS;

export function createList(host: Host, form: Form, isSelective: boolean): List {
  const [kind, ...filters] = FORMS[form];
  return new List(
    host,
    new Map(filters.map((events, at) => [`${form}${at + 1}`, events])),
    isSelective,
    kind,
  );
}
