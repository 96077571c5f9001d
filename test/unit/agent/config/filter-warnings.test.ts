import { expect, it } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { filterWarnings, handlerOrderNotes } from '../../../../src/agent/config/validate/filter-warnings.ts';
import { noteText } from '../../../../src/base/notes.ts';
import { parseEventFilter } from '../../../../src/events/filter.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { parseConfig } from '../../../sim/agents/config.ts';

const tags = new Map([['role', 'db']]);

it.each([
  ['user:migrate', { tags }, 1],
  ['user,query:load', { name: 'db.*' }, 1],
  ['query', { self: 'only' }, 1],
  ['user:migrate', {}, 0],
  ['user:migrate', { self: 'include' }, 0],
  ['user:migrate,member-join', { tags }, 0],
  // A state handler always has this filter.
  ['*', { tags }, 0],
] as const)('a handler for %s with the selection %o gets %i warnings', (events, members, count) => {
  const handler = { name: 'migrate', filters: parseEventFilter(events), members: viewFilter(members) };
  const warnings = filterWarnings({
    serfEntries: [],
    namedHandlers: [handler],
  } as unknown as AgentConfig).map(noteText);
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining("remove 'members'")));
});

it.each([
  [['a'], undefined, 0, 0],
  [['a', 'user=a'], undefined, 0, 1],
  [['a', 'b', 'a'], false, 1, 0],
  [['a', 'a', 'a'], true, 1, 0],
])(
  'the entries %j with serial_event_handlers %s get %i warnings and %i notes',
  async (entries, serial, ...counts) => {
    const config = await parseConfig(
      JSON.stringify({ bind: '127.0.0.1', event_handlers: entries, serial_event_handlers: serial }),
    );
    expect([filterWarnings(config).length, handlerOrderNotes(config).length]).toEqual(counts);
  },
);
