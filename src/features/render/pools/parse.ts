// Finds the pools in a rendered file: HAProxy's backends, nginx's upstreams, or else the `address:port` entries.

import { anyOf } from '../../../base/regexp.ts';
import { tryOr } from '../../../base/try-or.ts';
import type { HaproxyStates, Pool } from '../../../feature-api/pools.ts';
import { haproxyRouting, nginxRouting, type Routing } from '../adopted/active.ts';
import { haproxySections } from '../adopted/haproxy.ts';
import { directivesOf, inheritedOptions, setting } from '../adopted/haproxy-scope.ts';
import { isPlaceholder } from '../adopted/lines.ts';
import { nginxUpstreams } from '../adopted/nginx.ts';
import { type Section, splitAddress, unquoted } from '../adopted/section.ts';
import { splitAtBlock } from '../file/block.ts';
import { type Candidates, isPort, type Line, type PoolSpec } from './candidates.ts';

const { raw } = String;

/** A directive that makes HAProxy's check do more than connect. */
const APPLICATION_CHECK = new RegExp(
  `^(?:${anyOf(
    'option (?:httpchk|smtpchk|ssl-hello-chk)',
    'option [a-z]+-check', // option pgsql-check
    '(?:http|tcp|external)-check', // http-check expect status 200
  )})`,
);
const ENDPOINT = new RegExp(
  raw`(?<![\w.])(?:${anyOf(
    raw`\d+(?:\.\d+){3}`, // 10.0.0.7
    raw`\[[0-9a-f:]+\]`, // [fd00::7]
  )}):\d+`,
  'gi',
);
/** An address after Caddy's `to` or `reverse_proxy`, or in a URL. */
const HTTP_ENDPOINT = /(?:\b(?:to|reverse_proxy)[ \t]+|https?:\/\/)[\d[]/;
/** Such as `listen 53 udp;`. */
const NGINX_UDP = /\blisten\s[^;]*\budp\b/;
/** A TCP proxy, or a directive such as `fastcgi_pass`. */
const NGINX_NOT_HTTP = /\bstream\s*\{|\b(?:fastcgi|uwsgi|scgi|grpc|memcached)_pass\b/;

export interface PoolFile {
  readonly spec: PoolSpec;
  /** The whole file. Each character represents one byte. */
  readonly text: string;
  readonly candidates: Candidates;
  readonly readStates: (socket: string, backend: string) => Promise<HaproxyStates>;
}

export function poolsIn(file: PoolFile): Pool[] {
  const { spec, text } = file;
  const { block, target } = spec;
  const { inside = '', after = '' } = block
    ? tryOr(() => splitAtBlock(target, text, block), { before: '', inside: '', after: '' })
    : { inside: text };
  const end = text.length - after.length;
  const start = text.lastIndexOf(inside, end - inside.length);
  // The section contains the block, or the block contains the section.
  const isOwn = (section: Section): boolean =>
    section.servers.some(({ at }) => start <= at && at < end) ||
    (section.at >= start && section.at < end) ||
    (spec.vars.has('adopted') && section.at < start && start <= section.end);
  if (inside === '') return [];
  const upstreams = nginxUpstreams(text).filter(isOwn);
  if (upstreams.length > 0) return upstreams.map((upstream) => nginxPool(file, upstream));
  const sections = haproxySections(text);
  const isHaproxy =
    spec.vars.has('backend') || sections.some(({ servers }) => servers.some(({ port }) => port));
  const backends = sections.filter(
    (section) => isHaproxy && ['backend', 'listen'].includes(section.words[0] ?? '') && isOwn(section),
  );
  if (backends.length === 0) return plainPools(file, inside.replace(/#.*/g, ''));
  const routing = haproxyRouting(text);
  return backends.map((backend) => haproxyPool(file, sections, backend, routing));
}

function sectionPool(
  { spec, candidates }: PoolFile,
  section: Section,
  routing: Routing,
): Omit<Pool, 'protocol'> {
  const title = unquoted(section.words[1]);
  const active = new Set(routing.activeLines(section).map(({ at }) => at));
  const lines = section.servers
    .filter((line) => !isPlaceholder(line) && isPort(Number(line.port)))
    .map(({ name, host, port, at, isBackup }): Line => {
      const reserve = isBackup ? 'backup' : 'inactive';
      return { name, host, port: Number(port), role: active.has(at) ? 'active' : reserve };
    });
  const kind = section.words[0] === 'upstream' ? 'upstream' : 'backend';
  return { id: `${spec.name}/${title}`, label: `${kind} '${title}'`, ...candidates.poolOf(lines, title) };
}

function nginxPool(file: PoolFile, upstream: Section): Pool {
  const pool = sectionPool(file, upstream, nginxRouting(''));
  if (NGINX_UDP.test(file.text)) return { ...pool, protocol: 'unknown' };
  return { ...pool, protocol: NGINX_NOT_HTTP.test(file.text) ? 'tcp' : 'http' };
}

function haproxyPool(file: PoolFile, sections: readonly Section[], backend: Section, routing: Routing): Pool {
  const directives = directivesOf(sections, backend);
  const options = [
    ...inheritedOptions(directives, backend.end),
    ...(file.spec.vars.get('server') ?? '').split(' '),
    ...backend.servers.flatMap((server) => server.options),
  ];
  const plain = setting(directives, 'mode') === 'mode http' ? 'http' : 'tcp';
  const protocol = options.some((option) => option.startsWith('send-proxy')) ? 'wrapped' : plain;
  const pool = { ...sectionPool(file, backend, routing), protocol } as const;
  const socket = socketIn(sections);
  if (socket === undefined) return pool;
  const lines = directives.map(({ words }) => words.join(' '));
  // A check of another port says something about another program.
  const check = [
    ...lines.filter((line) => APPLICATION_CHECK.test(line)),
    ...(options.includes('port') ? ['port'] : []),
  ];
  const states = (): Promise<HaproxyStates> => file.readStates(socket, unquoted(backend.words[1]));
  return { ...pool, haproxy: { check: check.join('; '), states } };
}

function socketIn(sections: readonly Section[]): string | undefined {
  return sections
    .flatMap(({ words, body }) => (words[0] === 'global' ? body : []))
    .flatMap(({ words: [first, second, path] }) =>
      first === 'stats' && second === 'socket' ? unquoted(path) : [],
    )
    .map((path) => path.replace(/^unix@/, ''))
    .find((path) => path.startsWith('/'));
}

/** The pool of a file without addresses and ports, such as /etc/hosts, has no servers. */
function plainPools({ spec, candidates }: PoolFile, content: string): Pool[] {
  const lines = [...new Set(content.match(ENDPOINT))]
    .map(splitAddress)
    .map(({ host, port }): Line => ({ host, port: Number(port), role: 'active' }))
    .filter(({ port }) => isPort(port));
  const found = candidates.poolOf(lines);
  // Any other address may be the balancer's own, or have nothing to do with the pool.
  const servers = found.servers.filter(({ isSelected }) => isSelected);
  const protocol = HTTP_ENDPOINT.test(content) || content.includes('lb_policy') ? 'http' : 'unknown';
  return [{ id: spec.name, label: `renderer '${spec.name}'`, protocol, ...found, servers }];
}
