#!/usr/bin/env node
import {
  closeSync,
  fstatSync,
  fsyncSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { constants, Script } from 'node:vm';
import { ownPages } from '../src/base/bytes.ts';
import { lendImport, linker, tune, use } from './start.ts';

/** The program's files. */
declare const PROGRAM: readonly string[];

/**
 * The command as npm installs it: runs the program, some files beside this one, from code that V8 has compiled before. To
 * compile it anew would be a third of every start. The build leaves compiled code for its own Node.js; for another one it
 * is written when a command ends, by the user who owns the installation and nobody else: it is as good as the program.
 */

tune();
lendImport((url) => import(url));

/**
 * For this very Node.js. V8 checks its own version only, and takes code of another release, or of another build of the same,
 * that then crashes. Undefined where Node.js does not know its own file, as without `/proc`: nothing compiled is used then.
 */
const executable = process.execPath.startsWith('/')
  ? statSync(process.execPath, { throwIfNoEntry: false })
  : undefined;
const runtime = executable && `${process.version}-${process.arch}-${executable.size}`;
/** `pathToFileURL` says the same, and loading it takes longer than all of this file. */
const programUrl = `file://${encodeURI(join(__dirname, 'program.js')).replace(/[?#]/g, encodeURIComponent)}`;

/** A peer's query may need these at any time: also after an upgrade has removed the file, or when no descriptor is free. */
const opened = new Map(
  PROGRAM.filter((file) => use === 'agent' && file.startsWith('expressions-'))
    .map((file) => join(__dirname, file))
    .map((path) => [path, openSync(path, 'r')]),
);

/** One file after another is read into the same pages: to get new ones from the kernel takes longer than to fill them. */
let pages: WeakRef<Buffer> | undefined;
const PAGES_BYTES = 1024 * 1024;

if (require.main === module) linker(compile, require, programUrl)();

/** Parts that an agent, or else its clients, hardly ever load. */
const RARE = use === 'agent' ? /^other-/ : /^(?:run\d+|http)-/;

/**
 * Compiles the program for an agent, or else for its clients, and keeps that. The build does so: code that was left by a run
 * depends on how busy the host was.
 */
export function compileAhead(): void {
  for (const file of PROGRAM.filter((name) => !RARE.test(name))) {
    setFlagsFromString('--no-lazy');
    const script = scriptOf(file, textOf(file));
    // V8 takes compiled code only under the flags it was made with.
    setFlagsFromString('--lazy');
    keepCompiled(script, compiledPathOf(file));
  }
}

function compiledPathOf(file: string): string {
  return `${join(__dirname, file)}.${use}-${runtime}`;
}

function textOf(file: string): string {
  return read(join(__dirname, file)).toString('latin1');
}

function scriptOf(file: string, text: string, cachedData?: Buffer): Script {
  return new Script(text, {
    // Compiled code keeps this name, wherever it is installed.
    filename: file,
    ...(cachedData && { cachedData }),
    // Handlers may be modules, which the program imports by their paths.
    importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  });
}

function compile(file: string): Script {
  const compiledPath = compiledPathOf(file);
  const text = textOf(file);
  const cachedData = readCompiled(compiledPath);
  const script = scriptOf(file, text, cachedData);
  if (cachedData === undefined || script.cachedDataRejected === true) {
    process.once('exit', () => keepCompiled(script, compiledPath));
  }
  return script;
}

/** The bytes of a file, until the next one is read. */
function read(path: string): Buffer {
  const file = opened.get(path) ?? openSync(path, 'r');
  opened.delete(path);
  try {
    const { size } = fstatSync(file);
    const kept = pages?.deref();
    const bytes = kept !== undefined && kept.length >= size ? kept : ownPages(Math.max(size, PAGES_BYTES));
    pages = new WeakRef(bytes);
    let at = 0;
    for (let got = 1; at < size && got > 0; at += got) got = readSync(file, bytes, at, size - at, null);
    return bytes.subarray(0, at);
  } finally {
    closeSync(file);
  }
}

function readCompiled(path: string): Buffer | undefined {
  if (runtime === undefined) return undefined;
  try {
    return read(path);
  } catch {
    return undefined;
  }
}

/** Whole or not at all, for V8 trusts it. Whoever may not write here has a slower start and nothing else. */
function keepCompiled(script: Script, path: string): void {
  // Code that was compiled under other flags fits only those.
  const hasFlags = process.execArgv.length > 0 || process.env['NODE_OPTIONS'] !== undefined;
  if (
    hasFlags ||
    runtime === undefined ||
    statSync(__dirname, { throwIfNoEntry: false })?.uid !== process.getuid?.()
  )
    return;
  const partial = `${path}.${process.pid}`;
  try {
    const file = openSync(partial, 'wx', 0o644);
    try {
      const data = script.createCachedData();
      for (let at = 0; at < data.length; ) at += writeSync(file, data, at);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(partial, path);
  } catch {
    rmSync(partial, { force: true });
  }
}
