import type { HistoryPage, WhyAnswer } from '../../../api/history.ts';
import type { RpcBackend } from '../../backend.ts';
import { boolField, counterField, type Fields, textField, textsField } from '../../wire/fields.ts';
import type { Command } from './command.ts';
import { Expressions } from './expressions.ts';

/**
 * The commands that Serf does not have: handlers and renderers over RPC. An answer is one text of JSON, since no client of
 * Serf reads it.
 */
function command(run: (backend: RpcBackend, body: Fields) => unknown): Command {
  return {
    emptyBody: { Json: '' },
    run: async ({ backend }, body) => ({ body: { Json: JSON.stringify(await run(backend, body)) } }),
  };
}

const name = (body: Fields): string => textField(body, 'Name');

/** Entries of the history. What is wrong with this node's own network goes first: then all else may be out of date. */
function historyOf(backend: RpcBackend, body: Fields): HistoryPage {
  const { history } = backend;
  const types = textsField(body, 'Types');
  const entries = history.entries({
    after: counterField(body, 'After'),
    since: textField(body, 'Since') || undefined,
    until: textField(body, 'Until') || undefined,
    node: new Expressions().optional(textField(body, 'Node')),
    types: types.length === 0 ? undefined : types,
    limit: counterField(body, 'Limit') || undefined,
  });
  return { warnings: backend.networkProblems(), first: history.first, last: history.last, entries };
}

/** The explanation of a member's status. */
async function whyOf(backend: RpcBackend, node: string): Promise<WhyAnswer> {
  const member = backend.members().find((one) => one.name === node);
  return { node, status: member?.status ?? null, ...(await backend.examine(node)) };
}

/** Each by its name in `COMMANDS`. */
export const JSON_COMMANDS = {
  history: command(historyOf),
  why: command((backend, body) => whyOf(backend, name(body))),
  health: command((backend) => backend.health()),
  maint: command(({ maintenance }) => maintenance.record),
  'maint-set': command(({ maintenance }, body) =>
    maintenance.set({
      on: boolField(body, 'On'),
      reason: textField(body, 'Reason'),
      by: textField(body, 'By'),
      forMs: counterField(body, 'ForMs'),
    }),
  ),
  duties: command(({ duties }) => duties.list()),
  'duty-take': command(({ duties }, body) => {
    duties.take(name(body));
    return {};
  }),
  renderers: command((backend) => backend.renderers()),
  'render-preview': command((backend, body) => backend.previewRenderer(name(body))),
  render: command((backend, body) => backend.runRenderer(name(body))),
  handlers: command(({ supervision }) => supervision.list()),
  'handler-log': command(({ supervision }, body) =>
    supervision.runs(name(body), counterField(body, 'Limit')),
  ),
  'handler-rerun': command(({ supervision }, body) =>
    supervision.rerun(name(body), counterField(body, 'Run')),
  ),
  'handler-test': command(({ supervision }, body) =>
    supervision.test({
      name: name(body),
      execute: boolField(body, 'Execute'),
      event: textField(body, 'Event') || undefined,
      run: counterField(body, 'Run') || undefined,
    }),
  ),
  checks: command((backend) => backend.checks()),
  approve: command(({ supervision }, body) => {
    supervision.approve(name(body));
    return {};
  }),
} as const;
