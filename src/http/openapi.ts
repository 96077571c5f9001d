import { CHECK_KINDS } from '../api/checks.ts';
import { DUTY_PHASES } from '../api/duties.ts';
import { HISTORY_TYPES } from '../api/history.ts';
import { VERDICTS } from '../api/service.ts';
import { VERSION } from '../base/release.ts';
import { VIEW_STATUSES } from '../events/event.ts';

/** The description of the server for programs, which tests hold against its answers. */

const TEXT = { type: 'string' } as const;
const NUMBER = { type: 'number' } as const;
const COUNT = { type: 'integer', minimum: 0 } as const;
const YES_NO = { type: 'boolean' } as const;
const TIME = { type: 'string', format: 'date-time' } as const;
const TEXTS = { type: 'array', items: TEXT } as const;
const TAGS = { type: 'object', additionalProperties: TEXT } as const;

const see = (name: string) => ({ $ref: `#/components/schemas/${name}` });
const list = (name: string) => ({ type: 'array', items: see(name) });

/** An object with exactly these fields; those whose name ends in `?` may be absent. */
function object(fields: Readonly<Record<string, object>>) {
  const entries = Object.entries(fields);
  return {
    type: 'object',
    properties: Object.fromEntries(entries.map(([name, schema]) => [name.replace('?', ''), schema])),
    required: entries.flatMap(([name]) => (name.endsWith('?') ? [] : [name])),
    additionalProperties: false,
  };
}

const RUN = { oneOf: [{ type: 'null' }, see('LastRun')] };
const SEVERITIES = ['warning', 'critical'];

const SCHEMAS = {
  Error: object({ error: TEXT }),
  Member: object({
    name: TEXT,
    address: TEXT,
    port: COUNT,
    status: { enum: VIEW_STATUSES },
    'since?': TIME,
    'reported_by?': TEXT,
    tags: TAGS,
    agent: TEXT,
    self: YES_NO,
    'rtt_ms?': NUMBER,
    'position?': { type: 'array', items: NUMBER, minItems: 2, maxItems: 2 },
  }),
  Members: object({ node: TEXT, now: TIME, warnings: TEXTS, members: list('Member') }),
  MemberDetail: object({
    member: see('Member'),
    why: object({ verdict: TEXT, sentences: TEXTS, next: TEXTS }),
    history: list('Entry'),
  }),
  Entry: object({
    id: COUNT,
    at: TIME,
    type: { enum: HISTORY_TYPES },
    'node?': TEXT,
    'by?': TEXT,
    'name?': TEXT,
    'text?': TEXT,
    'proof?': TEXT,
    'confirmations?': COUNT,
    'tookMs?': NUMBER,
    'asked?': COUNT,
    'unreached?': COUNT,
    'tcp?': TEXT,
    'unsent?': YES_NO,
    'address?': TEXT,
    'tags?': TAGS,
    'changed?': TEXTS,
    'ok?': YES_NO,
    'exit?': TEXT,
    'duration_ms?': NUMBER,
    'event?': TEXT,
    'size?': COUNT,
  }),
  Events: object({ first: COUNT, last: COUNT, events: list('Entry') }),
  LastRun: object({ at: TIME, ok: YES_NO, 'duration_ms?': NUMBER }),
  Handler: object({
    name: TEXT,
    kind: TEXT,
    state: TEXT,
    queued: COUNT,
    runs: COUNT,
    failures: COUNT,
    dropped: COUNT,
    holds: TEXTS,
    last: RUN,
  }),
  Renderer: object({
    name: TEXT,
    state: TEXT,
    target: TEXT,
    members: COUNT,
    left_out: { type: 'array', items: object({ name: TEXT, why: TEXT }) },
    'held_ms?': NUMBER,
    runs: COUNT,
    failures: COUNT,
    holds: TEXTS,
    last: RUN,
  }),
  Duty: object({
    name: TEXT,
    owners: { type: 'array', items: object({ node: TEXT, epoch: COUNT }) },
    offered: { type: 'array', items: object({ node: TEXT, weight: COUNT }) },
    'here?': object({ phase: { enum: DUTY_PHASES }, epoch: COUNT, why: TEXT }),
  }),
  Duties: object({ node: TEXT, duties: list('Duty') }),
  Check: object({
    name: TEXT,
    kind: { enum: CHECK_KINDS },
    tag: TEXT,
    verdict: { enum: [...VERDICTS, null] },
    since: { oneOf: [{ type: 'null' }, TIME] },
    last: {
      oneOf: [
        { type: 'null' },
        object({ at: TIME, verdict: { enum: VERDICTS }, text: TEXT, duration_ms: COUNT }),
      ],
    },
    against: COUNT,
    needed: COUNT,
  }),
  Checks: object({ checks: list('Check') }),
  Handlers: object({ handlers: list('Handler') }),
  Renderers: object({ renderers: list('Renderer') }),
  Health: object({
    node: TEXT,
    status: { enum: ['ok', ...SEVERITIES] },
    live: YES_NO,
    ready: YES_NO,
    score: COUNT,
    problems: {
      type: 'array',
      items: object({ what: TEXT, severity: { enum: SEVERITIES }, text: TEXT, next: TEXT }),
    },
  }),
  Targets: {
    type: 'array',
    items: object({ targets: { type: 'array', items: TEXT, minItems: 1 }, labels: TAGS }),
  },
} as const;

const refused = (description: string) => ({
  description,
  content: { 'application/json': { schema: see('Error') } },
});

const query = (name: string, description: string, schema: object = TEXT) => ({
  name,
  in: 'query',
  description,
  schema,
});

function page(summary: string, schema: string, parameters: readonly object[] = [], more: object = {}) {
  return {
    get: {
      summary,
      parameters,
      responses: {
        200: { description: 'It is so.', content: { 'application/json': { schema: see(schema) }, ...more } },
        default: refused('It is not told, and why.'),
      },
    },
  };
}

function text(summary: string, type = 'text/plain', more: object = {}) {
  const content = { [type]: { schema: TEXT } };
  return { get: { summary, responses: { 200: { description: 'Yes.', content }, ...more } } };
}

const NODE = { name: 'name', in: 'path', required: true, description: 'The name of a member.', schema: TEXT };
const NO = { 503: { description: 'No, and why.', content: { 'text/plain': { schema: TEXT } } } };

export const OPENAPI = {
  openapi: '3.1.0',
  info: {
    title: 'reeve',
    version: VERSION,
    description: 'What an agent knows of its cluster. Nothing here changes anything.',
  },
  security: [{}, { token: [] }],
  paths: {
    '/v1/members': page('Every member as this node sees it', 'Members'),
    '/v1/members/{name}': page('One member, why it has its status, and its history', 'MemberDetail', [NODE]),
    '/v1/events': page(
      'What this node saw, oldest first; live as server-sent events where these are accepted',
      'Events',
      [
        query('after', 'Only entries with a higher id.', COUNT),
        query('since', 'A time, or how long ago: 2026-12-22T20:00:00Z, 6h.'),
        query('node', 'Only entries about this member, or told by it.'),
        query('type', 'Kinds of entries, with commas.'),
        query('limit', 'The newest so many; 1000 if not given.', COUNT),
      ],
      { 'text/event-stream': { schema: TEXT } },
    ),
    '/v1/duties': page('What one of many members does, and who owns it', 'Duties'),
    '/v1/checks': page('What this node checks of its services, and what came of it', 'Checks'),
    '/v1/handlers': page('Handlers, and how their last run went', 'Handlers'),
    '/v1/renderers': page('Files kept in step with the cluster, and what holds them', 'Renderers'),
    '/v1/health': page('How this agent is, and what to do about it', 'Health'),
    '/v1/sd': page("Members as targets of Prometheus' http_sd", 'Targets', [
      query('port', 'The port to scrape; that of this server if not given.', COUNT),
      query('tag', 'Only members with this tag: NAME or NAME:VALUE.'),
    ]),
    '/metrics': text('Metrics for Prometheus', 'application/openmetrics-text'),
    '/livez': text('Whether the agent works; if not, start it again', 'text/plain', NO),
    '/readyz': text('Whether the node is a member that others can rely on', 'text/plain', NO),
  },
  components: {
    schemas: SCHEMAS,
    securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
  },
} as const;
