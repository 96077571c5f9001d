import type { StateInput } from '../../api/state-input.ts';
import { byName } from '../../base/text.ts';
import { memberJson } from '../../events/json.ts';
import type { ProgramSelf } from '../../system/scripts/environment.ts';
import { byService, countText, instancesIn, membersIn, type ViewEntry } from '../../view-policy/entries.ts';
import type { Action } from '../../view-policy/types.ts';
import { changeBetween, inputEntries } from '../../view-policy/view.ts';

/** Builds a state handler's input. `before` is the view of its last successful run, given only if it selects service instances. */
export function stateInput(
  { reason, view, change }: Pick<Action, 'reason' | 'view' | 'change'>,
  self: ProgramSelf,
  before?: readonly ViewEntry[],
): StateInput {
  const members = [...membersIn(view.members)].sort(byName);
  const { added, removed, changed } =
    before === undefined ? change : changeBetween(membersIn(before), members);
  return {
    reason,
    self: { name: self.name, tags: Object.fromEntries(self.tags) },
    members: members.map(memberJson),
    added: added.map(memberJson),
    removed: membersIn(removed).map(memberJson),
    changed: changed.map(memberJson),
    settings: Object.fromEntries(view.settings ?? []),
    generation: view.generation,
    ...(before !== undefined && {
      instances: instancesIn(view.members),
      services: [...byService(inputEntries(view))].map(([name, entries]) => ({
        name,
        instances: instancesIn(entries),
      })),
      added_instances: instancesIn(change.added),
      removed_instances: instancesIn(change.removed),
      changed_instances: instancesIn(change.changed),
    }),
  };
}

/** Summarizes a view: `12 members, generation 7`. */
export function viewText({ view }: Pick<Action, 'view'>): string {
  const { members, generation } = view;
  return `${countText(members)}, generation ${generation}`;
}
