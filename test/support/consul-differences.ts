import { isDeepStrictEqual } from 'node:util';

/**
 * The known differences from Consul 1.7.3, named as in docs/coming-from-consul.md. Each pattern matches lines of the form
 * `PHASE PATH FIELD: CONSUL => REEVE`.
 */
export const DIFFERENCES: Readonly<Record<string, readonly RegExp[]>> = {
  'Unsupported requests': [/ (status\/peers|session\/\w+|unknown|kv\/unknown) \.status: (200|404) => 501$/],
  'Unsupported parameters': [/(\?filter=\S+|state\/other) \.status: 200 => 400$/],
  'Lenient parameters': [
    /\?dc=DC1 \.status: 500 => 200$/,
    /\?stale&consistent \.status: 400 => 200$/,
    /\?tag= \.body\[[^\]]+\]: undefined => \{/,
  ],
  Errors: [
    // The message starts with Consul's message.
    / \.body: "((?:Invalid|No path) [^"]+)" => "\1: /,
    /\?dc=other \.headers\.x-consul-[\w-]+: "\w+" => undefined$/,
  ],
  Headers: [
    /\.headers\.(content-encoding|vary|x-cache|age): "[\w-]+" => undefined$/,
    /\.headers\.(cache-control|content-security-policy|cross-origin-\S+|referrer-policy|x-content-type-options|x-frame-options): undefined => /,
    / kv\/\S+ \.headers\.content-type: undefined => "text\/plain/,
    /\.headers\.x-consul-effective-consistency: ("leader"|"consistent"|undefined) => "stale"$/,
  ],
  Indexes: [
    /\.headers\.x-consul-index: "\d+" => "\d{13}"$/,
    /\.(Create|Modify)Index: \d+ => 1$/,
    / kv\/\S* \S+\.ModifyIndex: \d+ => \d{13}$/,
  ],
  'No servers': [
    / \.body(\.consul|\.Services\.consul|\[n1\/consul\]): .* => undefined$/,
    / status\/leader \.body: "([\d.]+):8300" => "\1:7946"$/,
    /\.Config\.Server: true => false$/,
  ],
  'Node IDs': [/\.(Node)?ID: "[\da-f-]{36}" => "[\da-f-]{36}"$/],
  'Node metadata': [
    /Meta\.consul-network-segment: "" => undefined$/,
    /^maintenance .*(Meta|Tags)\.maint: undefined => "kernel/,
  ],
  Checks: [
    /service:[\w-]+\]?\.Type: "http" => ""$/,
    /service:[\w-]+\]?\.Output: ".*" => "\w+ at \S+ with weight \d+"$/,
    /service:(cache|api)\]?: undefined => \{/,
    /service:api:[12]\]: \{.* => undefined$/,
  ],
  Maintenance: [
    /^maintenance .*(service:web-1|n2\/service:web)\]?\.Status: "passing" => "critical"$/,
    /^maintenance health\/state\/(passing|critical) \.body\[(n1\/service:web-1|n2\/service:web)\]: /,
    /^maintenance .*_service_maintenance:web-1\]?\.Notes: "deploy" => ""$/,
    /^maintenance .*_node_maintenance\]\.Notes: "kernel" => "kernel \(.+\)"$/,
  ],
  Order: [
    // Consul returns the tags in random order, and its coordinates on loopback are noise.
    / (catalog\/services\S* \.body\.web|\S+near=_agent \.body)\.order: /,
    /^maintenance \S+ \S+\.order: ".*_maintenance/,
  ],
  'Agent details': [
    / agent\/self \.body\.(DebugConfig|Stats)\.\w+: .* => undefined$/,
    / agent\/self \.body\.Coord: .* => null$/,
    / agent\/self \.body\.Config\.Version: /,
    / agent\/(self|members) \S+\.(Port: 8301 => 7946|DelegateCur: 4 => 5)$/,
    / agent\/(self|members) \S+\.Tags\.(\w+: ".*" => undefined|(rack|zone): undefined => ".+")$/,
  ],
};

/** These headers describe the transfer, not the answer. */
const TRANSFER_HEADERS = ['date', 'connection', 'keep-alive', 'content-length', 'transfer-encoding'];

/** Returns a line `REQUEST FIELD: CONSUL => REEVE` for each difference. A missing field has the value `undefined`. */
export async function differencesOf(request: string, consul: Response, reeve: Response): Promise<string[]> {
  const [theirs, ours] = await Promise.all([answerOf(consul), answerOf(reeve)]);
  const lines =
    theirs.status === ours.status
      ? compare('', theirs, ours)
      : compare('.status', theirs.status, ours.status);
  return lines.map((line) => `${request} ${line}`);
}

async function answerOf(response: Response) {
  const headers = Object.fromEntries(
    [...response.headers].filter(([name]) => !TRANSFER_HEADERS.includes(name)),
  );
  // The two clusters use 127.87.93.N and 127.87.93.1N.
  const text = (await response.text()).replace(/(127\.87\.93\.)1(\d)/g, '$1$2');
  const body: unknown = headers['content-type'] === 'application/json' ? JSON.parse(text) : text;
  return { status: response.status, headers, body };
}

type Fields = Readonly<Record<string, unknown>>;
const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null;

function compare(field: string, consul: unknown, reeve: unknown): string[] {
  if (isDeepStrictEqual(consul, reeve)) return [];
  if (Array.isArray(consul) && Array.isArray(reeve)) return compareLists(field, consul, reeve);
  if (!isObject(consul) || !isObject(reeve) || Array.isArray(consul) || Array.isArray(reeve))
    return [`${field}: ${JSON.stringify(consul)} => ${JSON.stringify(reeve)}`];
  const names = Object.keys({ ...consul, ...reeve });
  return names.flatMap((name) => compare(`${field}.${name}`, consul[name], reeve[name]));
}

/** Pairs the items by identity, so that one missing item is one difference. */
function compareLists(field: string, consul: readonly unknown[], reeve: readonly unknown[]): string[] {
  const byId = (list: readonly unknown[]) => new Map(list.map((item) => [idOf(item), item]));
  const [theirs, ours] = [byId(consul), byId(reeve)];
  const shared = (one: typeof ours, other: typeof ours) =>
    [...one.keys()].filter((id) => other.has(id)).join();
  const ids = new Set([...theirs.keys(), ...ours.keys()]);
  return [
    ...compare(`${field}.duplicates`, consul.length - theirs.size, reeve.length - ours.size),
    ...compare(`${field}.order`, shared(theirs, ours), shared(ours, theirs)),
    ...[...ids].flatMap((id) => compare(`${field}[${id}]`, theirs.get(id), ours.get(id))),
  ];
}

function idOf(item: unknown): string {
  if (!isObject(item)) return String(item);
  const { Node, Service, CheckID, ServiceID, Key, Name } = item;
  if (isObject(Node) && isObject(Service)) return `${Node['Node']}/${Service['ID']}`;
  return [Node ?? Key ?? Name, CheckID ?? ServiceID].filter(Boolean).join('/');
}
