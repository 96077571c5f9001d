// Parses JavaScript and TypeScript without running it. A worker does that, because Node.js parses an ES module only behind a
// flag, and because the type stripper's memory is released when the worker ends.

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { within } from './timers.ts';

export type ModuleFormat = 'module' | 'commonjs';

export interface ModuleSource {
  readonly text: string;
  readonly isTypeScript: boolean;
  /** The source is valid if it has any of these formats. */
  readonly formats: readonly ModuleFormat[];
}

export type ParsedModule =
  { readonly imports: readonly string[] } | { readonly reason: string; readonly line: number | undefined };

const MAX_PARSE_MS = 30_000;

/** Replies to each `ModuleSource` with a `ParsedModule`. V8 reports no line for an ES module, so the stripper supplies it. */
const WORKER = String.raw`
const { stripTypeScriptTypes } = require('node:module');
const { compileFunction, SourceTextModule } = require('node:vm');
const { parentPort } = require('node:worker_threads');

const IMPORTS = {
  module: (code) => new SourceTextModule(code).moduleRequests.map(({ specifier }) => specifier),
  commonjs: (code) => compileFunction(code.replace(/^#!.*/, '')) && [],
};

function attempt(work) {
  try {
    return { value: work() };
  } catch (error) {
    if (error.name !== 'SyntaxError') throw error;
    const line = /^:(\d+)\n/.exec(error.stack)?.[1];
    return { reason: error.message, line: line && Number(line) };
  }
}

function parse({ text, isTypeScript, formats }) {
  const strip = () => attempt(() => stripTypeScriptTypes(text));
  const code = isTypeScript ? strip() : { value: text };
  if ('reason' in code) return code;
  const results = formats.map((format) => attempt(() => IMPORTS[format](code.value)));
  const valid = results.find((result) => 'value' in result);
  if (valid !== undefined) return { imports: valid.value };
  return { reason: results[0].reason, line: results[0].line ?? strip().line };
}

parentPort.on('message', (source) => parentPort.postMessage(parse(source)));
`;

export class ModuleParser implements AsyncDisposable {
  #worker: Worker | undefined;

  /** Rejects if the worker fails, which says nothing about the source. Calls must not overlap. */
  async parse(source: ModuleSource): Promise<ParsedModule> {
    this.#worker ??= new Worker(WORKER, {
      eval: true,
      execArgv: ['--experimental-vm-modules', '--no-warnings'],
      // NODE_OPTIONS could preload other code.
      env: {},
    }).on('error', () => undefined);
    this.#worker.postMessage(source);
    const reply = await within(MAX_PARSE_MS, once(this.#worker, 'message'));
    if (reply === undefined) throw new Error('the parser has not replied');
    return reply[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker?.terminate();
  }
}
