import type { CheckRecord } from '../../../../src/api/checks.ts';
import type { HandlerRecord } from '../../../../src/api/handlers.ts';
import type { RendererRecord } from '../../../../src/api/renderers.ts';

/** Checks, handlers and renderers with a password wherever there could be one. */

const CHECK: CheckRecord = {
  name: 'db',
  kind: 'command',
  target: 'mysqladmin --password=s3cret ping',
  tag: 'health',
  verdict: null,
  since: null,
  last: null,
  against: 0,
  needed: 1,
};
const LOOK = {
  at: '2026-12-22T20:00:00.000Z',
  verdict: 'failing',
  text: 'exit status 1',
  duration_ms: 4,
} as const;

export const CHECKS: readonly CheckRecord[] = [
  CHECK,
  { ...CHECK, verdict: 'failing', since: LOOK.at, last: { ...LOOK, output: 's3cret is wrong' } },
];

const HANDLER: HandlerRecord = {
  name: 'notify --password=s3cret',
  kind: 'script',
  command: 'notify --password=s3cret',
  state: 'idle',
  queued: 1,
  running: 0,
  runs: 3,
  failures: 1,
  dropped: 2,
  holds: [],
  figures: {},
  last: {
    id: 7,
    handler: 'notify --password=s3cret',
    cause: 'event',
    event: 'member-join',
    attempt: 1,
    started: '2026-12-22T20:00:00.000Z',
    state: 'failed',
    duration_ms: 1_500,
    exit: 'exit status 3',
    stdout: 's3cret',
    stderr: 's3cret',
    content: '{"payload":"s3cret"}',
  },
};

export const HANDLERS: readonly HandlerRecord[] = [
  HANDLER,
  { ...HANDLER, name: "*=TOKEN='my s3cret' /usr/bin/notify --other" },
  { ...HANDLER, name: 'dns', kind: 'state', holds: ['too few members'], last: null },
];

export const RENDERERS: readonly RendererRecord[] = [
  {
    name: 'haproxy',
    template: '/etc/reeve/haproxy.tmpl',
    target: '/etc/haproxy/haproxy.cfg',
    block: false,
    commands: ['check'],
    state: 'held',
    members: 3,
    generation: 9,
    leftOut: [{ name: 'web9', why: 'its name is taken' }],
    damped: [],
    holds: [{ guard: 'max_removed', text: '2 members would go at once' }],
    heldMs: 5_000,
    counters: { acted: 4, failed: 1 },
    attempts: [
      {
        at: '2026-12-22T20:00:00.000Z',
        durationMs: 20,
        reason: 'change',
        outcome: 'failed',
        code: 'ERR_RENDER_CHECK',
        error: 'haproxy: exit 1: s3cret',
        members: 3,
        commands: [
          {
            step: 'check',
            argv: ['haproxy', 's3cret'],
            ok: false,
            outcome: 'exit 1',
            durationMs: 9,
            stdout: 's3cret',
            stderr: '',
          },
        ],
      },
    ],
  },
];
