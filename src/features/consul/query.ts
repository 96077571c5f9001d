import { parseDuration } from '../../base/duration.ts';
import type { Millis } from '../../base/machine.ts';
import { ENDPOINTS, type Endpoint, type Selection } from './endpoints.ts';
import { invalid, unsupported, unsupportedParameter } from './refusal.ts';

const DEFAULT_WAIT_MS = 5 * 60_000;
const MAX_WAIT_MS = 10 * 60_000;

/**
 * These parameters change Consul's answer, so ignoring them would return the wrong data. Any other parameter that an
 * endpoint does not use is ignored, as in Consul. `seperator` is Consul's old spelling.
 */
const UNSUPPORTED = [
  'filter',
  'ns',
  'partition',
  'peer',
  'sameness-group',
  'sg',
  'segment',
  'wan',
  'seperator',
];
/** Clients send these values to select what reeve returns anyway. */
const DEFAULTS = ['ns=default', 'partition=default', 'segment=_all'];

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
  const endpoint = ENDPOINTS.find((candidate) =>
    candidate.subject === undefined ? path === candidate.path : `${path}/`.startsWith(`${candidate.path}/`),
  );
  if (endpoint === undefined) throw unsupported('GET', path);
  for (const [name, value] of parameters) {
    if (UNSUPPORTED.includes(name) && value !== '' && !DEFAULTS.includes(`${name}=${value}`))
      throw unsupportedParameter(name, endpoint.path, endpoint.parameters);
  }
  const used = [...parameters].filter(([name]) => name === 'pretty' || endpoint.parameters.includes(name));
  const selection = selectionOf(decoded(path.slice(endpoint.path.length + 1)), new URLSearchParams(used));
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
