import type { Millis } from '../../../../src/base/machine.ts';
import { membersWithAbsent } from '../../../../src/events/absence.ts';
import { hasQueue } from '../../../../src/handlers/handler.ts';
import type { Agent } from '../agent.ts';
import { type Content, differences, emptyContent, type Kind, type List } from './list.ts';

/** A run of a pair waits this long for a run about another member. The host's clock may be 1% fast. */
const MAX_TURN_WAIT_MS: Millis = 9_900;

export const byName = (): Kind => ({});

/** The script removes every line with the departed member's address, including that of a new member. */
export function byAddress({ host }: List): Kind {
  /** The members whose departure the node has reported since its start. Their removal may be late, as in Serf. */
  const departed = new Set<string>();
  return {
    settings: { concurrency: 1 },
    onEvent({ type, members }) {
      if (type === 'member-join' || type === 'member-update') return;
      for (const { name } of members) departed.add(name);
    },
    onEnd(how) {
      if (how !== 'restart') departed.clear();
    },
    onRemove({ lines, excused }, line, { isCatchUp }) {
      for (const [name, address] of lines) {
        if (address !== line.address) continue;
        lines.delete(name);
        if (isCatchUp && !departed.has(line.name)) continue;
        host.stage.count('late real removal of a reused address');
        excused.add(name);
      }
    },
  };
}

/** With two scripts, a join waits only one `timeout` for a removal, and a sync would repeat a failed removal late. */
export function pairByAddress(list: List): Kind {
  return { ...byAddress(list), settings: { concurrency: 1, timeout: '5m', isReliable: true } };
}

/** Each script copies the file when it starts, and replaces the file with its edited copy when it exits. */
export function copying(list: List): Kind {
  const { stage } = list.host;
  const active = new Set<{ readonly since: Millis; mayOverlap: boolean }>();
  return {
    settings: { concurrency: 1, timeout: '40s' },
    begin(run) {
      const copy = list.edited(run, false);
      const own = { since: stage.world.now, mayOverlap: false };
      for (const other of active) {
        other.mayOverlap ||= own.since - other.since >= MAX_TURN_WAIT_MS;
        own.mayOverlap ||= other.mayOverlap;
      }
      active.add(own);
      return ({ hasWritten }) => {
        active.delete(own);
        if (!hasWritten) return;
        if (own.mayOverlap) {
          const { lines, excused } = list.file.content;
          stage.count('copy that may overwrite an edit');
          for (const name of [...differences(copy.lines, lines), ...excused]) copy.excused.add(name);
        }
        list.write(copy);
      };
    },
    onEnd(how) {
      if (how === 'crash') for (const run of active) run.mayOverlap = true;
    },
  };
}

/** The script keeps a failed member until its leave or reap, as `hosts.sh` does. */
export function untilReap({ host }: List): Kind {
  return {
    ignoredEvent: 'member-failed',
    keeps: (name) => host.agent !== undefined && failedMembers(host.agent).includes(name),
  };
}

/** The list is in the memory of a persistent process, which ends with its agent and may also exit earlier. */
export function inMemory(list: List): Kind {
  let endedAgents = 0;
  const store = (content: Content): void => {
    list.write(content);
    list.file.sync();
  };
  return {
    begin(run) {
      const before = endedAgents;
      return ({ hasWritten }) => {
        if (hasWritten && before === endedAgents) store(list.edited(run, false));
      };
    },
    onEnd(how) {
      // The next agent of a restart has already started its process.
      if (how === 'restart') return;
      endedAgents += 1;
      store(emptyContent());
    },
    // Active runs continue, because a new process receives the unacknowledged events again.
    restart() {
      const runner = list.host.agent?.features.runner;
      store(emptyContent());
      for (const handler of runner?.handlers.filter(hasQueue) ?? [])
        if (list.handlers.has(handler.spec.name)) runner?.memberEvents.lostMemory(handler);
    },
  };
}

/** Returns the members that `reeve members` shows as failed. */
export function failedMembers({ features }: Agent): string[] {
  return membersWithAbsent(features.host.cluster).flatMap(({ name, status }) =>
    status === 'failed' ? name : [],
  );
}
