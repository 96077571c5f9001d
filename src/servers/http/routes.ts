import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname } from 'node:path';
import createRouter, { type Handler, type HTTPVersion, type Instance } from 'find-my-way';
import type { Histogram } from 'prom-client';
import type { HealthRecord } from '../../api/health.ts';
import { OPERATION_LIST } from '../../api/operations.ts';
import { CodedError } from '../../base/errors.ts';
import { type AccessRules, isReader } from './access.ts';
import type { HttpBackend } from './backend.ts';
import { eventList, filterOf, type Search, streamEvents } from './events.ts';
import { metricsText } from './metrics/page.ts';
import { openApiDocument } from './openapi.ts';
import { send, sendJson, sendJsonList, sendRefusal, sendText } from './reply.ts';
import { targetsOf } from './targets.ts';

const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

export type Routes = Instance<HTTPVersion.V1>;

export interface RouteParts {
  readonly backend: HttpBackend;
  readonly access: AccessRules;
  readonly histograms: readonly Histogram[];
  /** Reads the web UI's files, keyed by path. */
  readonly page: () => ReadonlyMap<string, Uint8Array>;
  readonly port: () => number;
}

/**
 * The maximum length of a URL path segment. The limit leaves room for a fully percent-encoded node name, with
 * some margin.
 */
const MAX_SEGMENT_LENGTH = 1_024;

const NOT_READY =
  "this node has not yet received the members and services of its cluster, so the list would be incomplete: try again, or run 'reeve force-leave NAME' for each member that is gone";

export function routesOf(parts: RouteParts): Routes {
  const { backend, access, histograms, page, port } = parts;
  const routes = createRouter({
    maxParamLength: MAX_SEGMENT_LENGTH,
    // If a parameter is repeated, use its last value. The router's default parser would return a list instead. Ignore
    // parameters without a value, because HTML forms send such parameters for empty fields.
    querystringParser: (text) =>
      Object.fromEntries([...new URLSearchParams(text)].filter(([, value]) => value !== '')),
    defaultRoute: unknownPage,
    onBadUrl: (_path, request, response) => unknownPage(request, response),
  });
  const on = (path: string, answer: Handler<HTTPVersion.V1>): void => {
    routes.on(['GET', 'HEAD'], path, answer);
  };
  for (const [name, { http }] of OPERATION_LIST) {
    if (http === undefined) continue;
    on(http.path.replace(/\{(\w+)\}/g, ':$1'), async (_request, response, params, _store, search) => {
      const reply = await backend.operations[name]({ ...search, ...params } as never);
      sendJson(response, http.redaction === undefined ? reply : http.redaction.apply(reply as never));
    });
  }
  on('/v1/sd', async (_request, response, _params, _store, search) => {
    const { members } = await backend.operations['member-list']({});
    const instances = search['service'] === undefined ? [] : backend.scrapeInstances();
    // An incomplete list would make Prometheus drop its targets, whereas an error makes it keep them.
    if (instances === undefined) sendRefusal(response, { status: 503, error: NOT_READY });
    else sendJsonList(response, targetsOf(members, search, port(), instances));
  });
  on('/v1/openapi.json', (_request, response) => sendJson(response, openApiDocument()));
  on('/v1/events', (request, response, _params, _store, search) =>
    events(request, response, backend, search),
  );
  on('/metrics', async (request, response) => {
    const { type, text } = await metricsText(backend, histograms, request.headers.accept);
    send(response, text, type);
  });
  for (const what of ['live', 'ready'] as const) {
    on(`/${what}z`, async (request, response) => {
      const health = await backend.operations.health({});
      const text = (await isReader(request, access)) ? reasonsOf(health) : '';
      sendText(response, `${health[what] ? 'ok' : `not ${what}`}\n${text}`, health[what] ? 200 : 503);
    });
  }
  let assets: ReadonlyMap<string, Asset> | undefined;
  const asset = (path: string, request: IncomingMessage, response: ServerResponse): void => {
    // Load the web UI's files on first use, because most agents never serve the web UI.
    assets ??= assetsOf(page());
    const found = assets.get(path);
    if (found === undefined) unknownPage(request, response);
    else sendAsset(found, request, response);
  };
  on('/', (request, response) => asset('/', request, response));
  on('/assets/:name', (request, response, { name = '' }) => asset(`/assets/${name}`, request, response));
  return routes;
}

async function events(
  request: IncomingMessage,
  response: ServerResponse,
  { history }: HttpBackend,
  search: Search,
): Promise<void> {
  const isLive = request.headers.accept?.includes('text/event-stream') === true && request.method === 'GET';
  if (!isLive) {
    sendJson(response, eventList(history, filterOf(search, new Date())));
    return;
  }
  // A reconnecting browser sends the id of the last event it received.
  const after = request.headers['last-event-id'];
  const resumed = typeof after === 'string' ? { ...search, after } : search;
  await streamEvents(response, history, filterOf(resumed, new Date()));
}

function sendAsset(
  { type, bytes, gzip, isNamedByContent }: Asset,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  response.setHeader('cache-control', isNamedByContent ? 'public, max-age=31536000, immutable' : 'no-cache');
  response.setHeader('vary', 'accept-encoding');
  const isShort = gzip !== undefined && /\bgzip\b/.test(String(request.headers['accept-encoding']));
  if (isShort) response.setHeader('content-encoding', 'gzip');
  send(response, isShort ? gzip : bytes, type);
}

function reasonsOf({ problems }: HealthRecord): string {
  return problems.map(({ severity, text, next }) => `${severity}: ${text}; ${next}\n`).join('');
}

/** Converts an endpoint's error to a refusal. Returns undefined for an internal error. */
export function refusalOfError(
  error: unknown,
): { readonly status: number; readonly error: string } | undefined {
  if (!(error instanceof CodedError)) return undefined;
  if (error.code === 'ERR_HTTP_QUERY') return { status: 400, error: error.message };
  const isUnknown = error.code === 'ERR_MEMBER_UNKNOWN' || error.code === 'ERR_JOB_UNKNOWN';
  return isUnknown ? { status: 404, error: error.message } : undefined;
}

function unknownPage(_request: IncomingMessage, response: ServerResponse): void {
  sendRefusal(response, { status: 404, error: 'no such endpoint: see /v1/openapi.json for the list' });
}

interface Asset {
  readonly type: string;
  readonly bytes: Uint8Array;
  /** The gzip-compressed content. Undefined if compression does not reduce the file's size. */
  readonly gzip: Uint8Array | undefined;
  /** True if the file name changes whenever the content does. */
  readonly isNamedByContent: boolean;
}

/** The web UI's files by URL path. Request paths are never used to access the disk. */
function assetsOf(files: ReadonlyMap<string, Uint8Array>): ReadonlyMap<string, Asset> {
  const assets = new Map<string, Asset>();
  for (const [name, bytes] of files) {
    const type = TYPES[extname(name)];
    if (type === undefined) continue;
    const isNamedByContent = name.startsWith('assets/');
    const path = name === 'index.html' ? '/' : `/${name}`;
    assets.set(path, { type, bytes, gzip: files.get(`${name}.gz`), isNamedByContent });
  }
  return assets;
}
