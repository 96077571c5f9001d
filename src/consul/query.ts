import { parseDuration } from '../base/duration.ts';
import type { Millis } from '../base/machine.ts';
import { ENDPOINTS, type Endpoint, type Selection } from './endpoints.ts';
import { invalid, unsupported, unsupportedParameter } from './refusal.ts';

const DEFAULT_WAIT_MS = 5 * 60_000;
const MAX_WAIT_MS = 10 * 60_000;

/** Every endpoint accepts these parameters. The last three have no effect, because each agent answers from its own view. */
const COMMON = ['dc', 'index', 'wait', 'token', 'pretty', 'stale', 'cached', 'consistent'];
/** Clients send these values to select what reeve returns anyway. */
const DEFAULTS = [
  'filter=',
  'ns=',
  'ns=default',
  'partition=',
  'partition=default',
  'peer=',
  'segment=',
  'segment=_all',
];

export interface Query {
  readonly endpoint: Endpoint;
  readonly selection: Selection;
  /** The requested datacenter, or an empty string. */
  readonly datacenter: string;
  /** The index of the answer that the client already has. */
  readonly index: number;
  readonly waitMs: Millis;
}

export function splitUrl(url: string): { readonly path: string; readonly parameters: URLSearchParams } {
  const [path = ''] = url.split('?', 1);
  return { path, parameters: new URLSearchParams(url.slice(path.length + 1)) };
}

/** @throws RefusalError if the request is invalid or not supported */
export function parseQuery(url: string): Query {
  const { path, parameters } = splitUrl(url);
  const endpoint = ENDPOINTS.find((one) =>
    one.subject === undefined ? path === one.path : `${path}/`.startsWith(`${one.path}/`),
  );
  if (endpoint === undefined) throw unsupported('GET', path);
  for (const [name, value] of parameters) {
    if (
      !COMMON.includes(name) &&
      !endpoint.parameters.includes(name) &&
      !DEFAULTS.includes(`${name}=${value}`)
    )
      throw unsupportedParameter(name, endpoint.path, endpoint.parameters);
  }
  const selection = selectionOf(decoded(path.slice(endpoint.path.length + 1)), parameters);
  if (endpoint.subject !== undefined && selection.name === '' && !selection.recurse && !selection.keys)
    throw invalid(`Missing ${endpoint.subject}`);
  const index = parameters.get('index') || '0';
  if (!/^\d+$/.test(index)) throw invalid('Invalid index: use the value of the header X-Consul-Index');
  const datacenter = parameters.get('dc') ?? '';
  return {
    endpoint,
    selection,
    datacenter,
    index: Number(index),
    waitMs: waitOf(parameters.get('wait') || '0'),
  };
}

function selectionOf(name: string, parameters: URLSearchParams): Selection {
  const passing = (parameters.get('passing') ?? 'false').toLowerCase();
  if (!/^(?:|0|1|t|f|true|false)$/.test(passing))
    throw invalid('Invalid value for ?passing: use true or false');
  const near = parameters.get('near') ?? '';
  if (near === '_ip') throw invalid("reeve does not support near=_ip. Use near=_agent or a member's name.");
  return {
    name,
    nodeMeta: parameters.getAll('node-meta').filter((pair) => pair !== ''),
    recurse: parameters.has('recurse'),
    keys: parameters.has('keys'),
    tags: parameters.getAll('tag').filter((tag) => tag !== ''),
    passing: !/^[0f]/.test(passing),
    near,
    raw: parameters.has('raw'),
    separator: parameters.get('separator') ?? '',
    pretty: parameters.has('pretty'),
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid('Invalid path: write % as %25');
  }
}

function waitOf(text: string): Millis {
  try {
    const ms = parseDuration(text);
    return ms > 0 ? Math.min(ms, MAX_WAIT_MS) : DEFAULT_WAIT_MS;
  } catch {
    throw invalid('Invalid wait time: use a duration such as 30s or 5m');
  }
}
