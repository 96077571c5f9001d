import { posix } from 'node:path';
import { modulesOf, placeOf, type Source } from './source.ts';

/**
 * Who may import whom. Imports point downward only, and the impure layers beside each other (`handlers`, `rpc`, `runtime`,
 * `render`, `http`, `history`, `checks`) do not know each other: what one needs of another it states as an interface, and
 * `agent` supplies it. Imports of types count like any other: a type ties two layers together just as well.
 */
export const ALLOWED = {
  base: [],
  /** Files, locks, child processes and timers: what every impure layer needs and none should build again. */
  system: ['base'],
  wire: ['base'],
  events: ['base'],
  coordinates: ['base'],
  swim: ['base', 'wire'],
  serf: ['base', 'wire', 'events', 'coordinates', 'swim'],
  policy: ['base', 'events'],
  duties: ['base', 'events', 'policy'],
  sim: ['base', 'wire', 'events', 'coordinates', 'swim', 'serf'],
  runtime: ['base', 'system', 'wire', 'events', 'coordinates', 'swim', 'serf'],
  handlers: ['base', 'system', 'events', 'policy'],
  render: ['base', 'system', 'events', 'policy'],
  recipes: ['base', 'system', 'events', 'policy', 'handlers', 'render'],
  http: ['base', 'system', 'events'],
  history: ['base', 'system', 'events'],
  checks: ['base', 'system', 'events', 'policy'],
  /** Runs in a browser: of the agent it knows the shape of records, and what is pure. */
  page: ['base', 'events'],
  rpc: ['base', 'system', 'wire', 'events', 'coordinates'],
  agent: [
    'base',
    'system',
    'wire',
    'events',
    'coordinates',
    'swim',
    'serf',
    'policy',
    'duties',
    'runtime',
    'handlers',
    'render',
    'http',
    'history',
    'checks',
    'rpc',
  ],
  cli: ['base', 'system', 'events', 'history', 'coordinates', 'rpc'],
  /** `src/index.ts`, the library's entry: the promise API and the RPC client, and the types they speak of. */
  index: ['base', 'events', 'coordinates', 'swim', 'serf', 'runtime', 'rpc', 'agent'],
  bin: ['base', 'cli'],
} as const satisfies Record<string, readonly string[]>;

export type Layer = keyof typeof ALLOWED;

/** Layers that commands of `cli` load lazily when they need no agent, besides what every command may import. */
const LAZY_FOR_CLI: readonly string[] = ['sim', 'render', 'policy', 'recipes'];

/** The commands that run an agent or read its configuration: only there does `cli` meet `agent`. */
const AGENT_COMMAND =
  /^src\/cli\/commands\/(?:run[./-]|config\/|recipe\/loader\.ts|render\/offline\.ts|sim\/settings\.ts)/;

/** The recipe commands need no agent and are themselves loaded lazily, so that they may name what they load. */
const RECIPE_COMMAND = /^src\/cli\/commands\/recipe\//;

/** The server's side of `rpc`, which `cli` may not use; `backend.ts` is the contract that both sides share. */
const RPC_SERVER_SIDE = /^src\/rpc\/server\//;

/** The async exceptions of `events`; nothing pure may import them. */
const ASYNC_EVENTS: readonly string[] = [
  'src/events/bus.ts',
  'src/events/subscription.ts',
  'src/api/history.ts',
];

/** Layers that are synchronous functions of their arguments. */
export const PURE: readonly string[] = [
  'base',
  'wire',
  'swim',
  'events',
  'serf',
  'coordinates',
  'policy',
  'duties',
];

/** The layer of a path, or undefined when it lies in none that the table knows. */
export function layerOf(path: string): Layer | undefined {
  const [top, second] = path.split('/');
  const name = top === 'bin' ? 'bin' : second === 'index.ts' ? 'index' : second;
  return name !== undefined && Object.hasOwn(ALLOWED, name) ? (name as Layer) : undefined;
}

/** Every import that points where it must not, one line each. */
export function layerViolations(sources: readonly Source[]): string[] {
  return sources.flatMap((source) => {
    const from = layerOf(source.path);
    if (from === undefined) return [`${source.path}: lies in no known layer`];
    return modulesOf(source)
      .filter((module) => module.specifier.startsWith('.'))
      .flatMap((module) => {
        const target = posix.join(posix.dirname(source.path), module.specifier);
        const complaint = complaintAbout(source.path, from, target, module.lazy);
        return complaint === undefined ? [] : [`${placeOf(source, module.node)}: ${complaint}`];
      });
  });
}

function complaintAbout(path: string, from: Layer, target: string, lazy: boolean): string | undefined {
  if (!/\.tsx?$/.test(target)) return `'${target}' is not named with its .ts`;
  const to = layerOf(target);
  if (to === undefined) return `'${target}' lies in no known layer`;
  if (ASYNC_EVENTS.includes(target) && PURE.includes(from) && !ASYNC_EVENTS.includes(path)) {
    return `${from} is pure and may not import ${target}`;
  }
  if (from === 'cli' && to === 'rpc' && RPC_SERVER_SIDE.test(target)) {
    return `cli may import the RPC client, not ${target}`;
  }
  const allowed: readonly string[] = ALLOWED[from];
  if (to === from || allowed.includes(to)) return undefined;
  if (from === 'cli' && lazy && LAZY_FOR_CLI.includes(to)) return undefined;
  if (RECIPE_COMMAND.test(path) && (to === 'recipes' || to === 'render')) return undefined;
  if (to === 'agent' && AGENT_COMMAND.test(path)) return undefined;
  return `${from} may not import ${to}`;
}

/**
 * Files that import each other in a circle, and those between two circles, with what keeps them there. Whoever reads one
 * of them has to read all.
 */
export function circles(sources: readonly Source[]): string[] {
  const imports = new Map(sources.map((source) => [source.path, importsOf(source)]));
  for (let before = 0; before !== imports.size; ) {
    before = imports.size;
    const imported = new Set([...imports.values()].flat());
    for (const [path, targets] of imports) {
      if (!imported.has(path) || !targets.some((target) => imports.has(target))) imports.delete(path);
    }
  }
  return [...imports].map(
    ([path, targets]) => `${path} imports ${targets.filter((target) => imports.has(target)).join(', ')}`,
  );
}

/** The files of this project that a source names. */
function importsOf(source: Source): string[] {
  return modulesOf(source)
    .filter(({ specifier }) => specifier.startsWith('.'))
    .map(({ specifier }) => posix.join(posix.dirname(source.path), specifier));
}
