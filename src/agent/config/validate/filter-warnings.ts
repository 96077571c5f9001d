import { type Note, warning } from '../../../base/notes.ts';
import { type EventFilter, memberTypesOf } from '../../../events/filter.ts';
import { INTERNAL_PREFIX } from '../../../serf/queries/params.ts';
import { shownCommand } from '../../../system/programs/shown-command.ts';
import type { ViewFilter } from '../../../view-policy/view.ts';
import type { AgentConfig } from '../config.ts';

/** Returns warnings about handlers whose filters are valid but match nothing or have no effect, and about repeated entries. */
export function filterWarnings({ serfEntries, namedHandlers }: AgentConfig): readonly Note[] {
  const counts = new Map<string, number>();
  for (const { text } of serfEntries) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [
    ...[...counts]
      .filter(([, count]) => count > 1)
      .map(([text, count]) =>
        warning(
          'repeated-entry',
          `event handler '${shownEntry(text)}' is listed ${count} times, so it runs ${count === 2 ? 'twice' : `${count} times`} for each event. The lists of all files and flags add up; remove the duplicate`,
        ),
      ),
    ...serfEntries.flatMap(({ command, filters }) =>
      filters
        .flatMap(problemsOf)
        .map((text) => warning('entry-filter', `event handler '${shownCommand(command)}': ${text}`)),
    ),
    ...namedHandlers.flatMap(({ name, filters, members }) =>
      [
        ...(filters.length === 0
          ? ["'events' is empty, so it never runs; list events, or remove the key"]
          : []),
        ...(members.statuses.size === 0
          ? ["'members.statuses' is empty, so no member matches; remove the key"]
          : []),
        ...(filters.length > 0 && memberTypesOf(filters).size === 0 && isSelective(members)
          ? [
              "'members' applies only to member events, and 'events' lists none, so the handler runs on every host that has it; remove 'members', and configure the handler only on the hosts that should run it",
            ]
          : []),
        ...filters.flatMap(problemsOf),
      ].map((text) => warning('handler-filter', `handler '${name}': ${text}`)),
    ),
  ];
}

/** For the start and for `config check`. A reload omits this note, because cron would mail it every time. */
export function handlerOrderNotes({ serfEntries, merged }: AgentConfig): readonly string[] {
  if (serfEntries.length < 2 || merged.origins.get('serial_event_handlers')?.[0]?.source !== 'default')
    return [];
  return [
    "The 'event_handlers' entries run concurrently, whereas Serf runs them one at a time. Set 'serial_event_handlers' to true if one depends on another, or to false to end this message",
  ];
}

function isSelective({ name, tags, self }: ViewFilter): boolean {
  return name !== undefined || tags.size > 0 || self !== 'any';
}

function problemsOf(filter: EventFilter): readonly string[] {
  if (!('name' in filter)) return [];
  const { type, name } = filter;
  const subject = `the filter '${type}:${name}'`;
  if (type === 'query' && name.startsWith(INTERNAL_PREFIX))
    return [
      `${subject} never matches, because the prefix '${INTERNAL_PREFIX}' is reserved; use another name`,
    ];
  if (/[*|]/.test(name))
    return [
      `${subject} is not a pattern, so it matches only that exact name; list each name, or write '${type}' for all`,
    ];
  return name === name.trim()
    ? []
    : [`${subject} does not match the name '${name.trim()}'; remove the spaces`];
}

/** Returns an entry of `event_handlers` with its filter, but without the arguments of its command. */
function shownEntry(text: string): string {
  const commandAt = text.indexOf('=') + 1;
  return text.slice(0, commandAt) + shownCommand(text.slice(commandAt));
}
