import type { OperationHandlers } from '../../../api/operations.ts';
import { boolField, counterField, type Fields, textField, textsField } from '../../wire/fields.ts';
import type { Command } from './command.ts';

/**
 * The commands that Serf does not have: handlers and renderers over RPC. An answer is one text of JSON, since no client of
 * Serf reads it.
 */
function command(run: (operations: OperationHandlers, body: Fields) => unknown): Command {
  return {
    emptyBody: { Json: '' },
    run: async ({ backend }, body) => ({
      body: { Json: JSON.stringify(await run(backend.operations, body)) },
    }),
  };
}

const name = (body: Fields): string => textField(body, 'Name');

export const JSON_COMMANDS = {
  history: command((o, body) => {
    const types = textsField(body, 'Types');
    return o.history({
      after: counterField(body, 'After'),
      since: textField(body, 'Since') || undefined,
      until: textField(body, 'Until') || undefined,
      node: textField(body, 'Node') || undefined,
      types: types.length === 0 ? undefined : types,
      limit: counterField(body, 'Limit') || undefined,
    });
  }),
  'maint-set': command((o, body) =>
    o['maint-set']({
      on: boolField(body, 'On'),
      reason: textField(body, 'Reason'),
      by: textField(body, 'By'),
      forMs: counterField(body, 'ForMs'),
    }),
  ),
  'handler-log': command((o, body) =>
    o['handler-log']({ name: name(body), limit: counterField(body, 'Limit') }),
  ),
  'handler-rerun': command((o, body) =>
    o['handler-rerun']({ name: name(body), run: counterField(body, 'Run') }),
  ),
  'handler-test': command((o, body) =>
    o['handler-test']({
      name: name(body),
      execute: boolField(body, 'Execute'),
      event: textField(body, 'Event') || undefined,
      run: counterField(body, 'Run') || undefined,
    }),
  ),
  health: command((o) => o['health']({})),
  maint: command((o) => o['maint']({})),
  duties: command((o) => o['duties']({})),
  renderers: command((o) => o['renderers']({})),
  handlers: command((o) => o['handlers']({})),
  checks: command((o) => o['checks']({})),
  why: command((o, body) => o['why']({ name: name(body) })),
  'duty-take': command((o, body) => o['duty-take']({ name: name(body) })),
  'render-preview': command((o, body) => o['render-preview']({ name: name(body) })),
  render: command((o, body) => o['render']({ name: name(body) })),
  approve: command((o, body) => o['approve']({ name: name(body) })),
} as const;
