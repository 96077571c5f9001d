import { stat } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import type { Script } from 'node:vm';

/** Links the pieces of the program and starts it. Where they come from is up to who calls: files, or this very executable. */

/** A piece of the program: loads other pieces by their names and gives what it exports. */
type Chunk = (
  load: (name: string) => unknown,
  give: (exported: unknown) => void,
  late: (module: string) => () => unknown,
  require: (module: string) => unknown,
  programUrl: string,
) => void;

type Chunks = Readonly<Record<string, Chunk>>;

/** The program's files. Their names change with their content: compiled code of another text would run unnoticed. */
declare const PROGRAM: readonly string[];

/** An agent and its clients run different parts of the program, and unused code costs each of them a little. */
export const use = process.argv[2] === 'run' || process.argv[2] === 'agent' ? 'agent' : 'client';

/** V8 of this release has flags that later ones lack. */
const IS_20 = process.version.startsWith('v20.');

/**
 * An agent is idle most of its life, and its members should cost little memory. V8 keeps less for speed then, and does not let a
 * busy moment make the place for new objects 16 times as large. A quiet agent runs each function now and then; V8 would spend
 * more on optimizing it than that ever saves, so it is to wait fifteen times as long. Later releases count otherwise, and have a
 * cheaper compiler in between. It looks for garbage as soon as a start is over.
 *
 * `builtin` turns these flags off and on again, so each must be safe to change at any time. `--memory-reducer-single-gc` is not:
 * if a collection finishes while it is off, V8 aborts the process a second later.
 */
const LOW_MEMORY_FLAGS = `--optimize-for-size --semi-space-growth-factor=1 --no-parallel-scavenge --gc-memory-reducer-start-delay-ms=1000${IS_20 ? ' --interrupt-budget=1000000' : ''}`;
/** What V8 has without them; the size follows from the first. */
const USUAL = `--parallel-scavenge --no-optimize-for-size --max-semi-space-size=0 --semi-space-growth-factor=2 --gc-memory-reducer-start-delay-ms=8000${IS_20 ? ' --interrupt-budget=67584' : ''}`;

/** Modules of Node.js that an agent has by now; at first those that `tune` brings. To change flags for them would be wasted. */
const builtins = new Set(
  ['buffer', 'child_process', 'dgram', 'fs', 'net', 'path', 'url', 'util', 'v8', 'vm'].map(
    (name) => `node:${name}`,
  ),
);

/**
 * Loads a module of Node.js. V8 takes compiled code only under the flags it was made with, and Node's own modules come with code
 * made under the usual ones: to compile them anew would be a tenth of an agent's start.
 */
function builtin(require: NodeJS.Require, name: string): unknown {
  if (use !== 'agent' || builtins.has(name)) return require(name);
  builtins.add(name);
  setFlagsFromString(USUAL);
  try {
    return require(name);
  } finally {
    setFlagsFromString(LOW_MEMORY_FLAGS);
  }
}

/** Sets Node.js up for what the program is to do, before any of it is compiled. */
export function tune(): void {
  if (use !== 'agent') return;
  /**
   * A look-up of a name takes a thread until it is answered or given up, and Node.js lets only half of its four wait so: two silent
   * name servers would keep an agent from finding a host whose name is known. The threads start with the first work.
   */
  if (process.env['UV_THREADPOOL_SIZE'] === undefined) {
    process.env['UV_THREADPOOL_SIZE'] = '32';
    stat('/', () => undefined);
    // Handlers have the environment that the agent was given.
    delete process.env['UV_THREADPOOL_SIZE'];
  }
  // Sockets load these by themselves, when it is too late for what comes next.
  for (const name of ['cluster', 'dns', 'perf_hooks']) require(name);
  setFlagsFromString(LOW_MEMORY_FLAGS);
}

/** Handlers may be modules. Code that was compiled before cannot import by itself: it has lost where it belongs. */
export function lendImport(load: (url: string) => Promise<unknown>): void {
  Reflect.set(globalThis, Symbol.for('reeve.import'), load);
}

/**
 * Gives a function that runs the program with the arguments of this process. `compile` makes a script of one of its files;
 * `programUrl` is what `import.meta.url` is there.
 */
export function linker(
  compile: (file: string) => Script,
  require: NodeJS.Require,
  programUrl: string,
): () => void {
  const parts: Record<string, Chunks> = {};
  /** A name is `PART/CHUNK`, and the name of a file begins with its part. */
  const chunk = (name: string): Chunk => {
    const [part = ''] = name.split('/');
    const file = PROGRAM.find((each) => each.startsWith(`${part}-`));
    if (file !== undefined) parts[part] ??= compile(file).runInThisContext() as Chunks;
    const found = parts[part]?.[name];
    if (found === undefined) throw new Error(`The installation is damaged: it has no ${name}`);
    return found;
  };
  const loaded = new Map<string, unknown>();
  const load = (name: string): unknown => {
    if (!loaded.has(name)) {
      loaded.set(name, undefined);
      chunk(name)(load, (exported) => loaded.set(name, exported), late, injectedRequire, programUrl);
    }
    return loaded.get(name);
  };
  const injectedRequire = (name: string): unknown =>
    name === 're2js' ? load('expressions/re2js') : builtin(require, name);
  /** Node's own modules and re2js are loaded when they are first used: they are about a third of a start. */
  const late = (name: string): (() => unknown) => {
    let module: unknown;
    return () => {
      module ??= injectedRequire(name);
      return module;
    };
  };
  return () => void load('everyday/agent');
}
