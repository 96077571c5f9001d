// Reads the files of an nginx configuration, and copies them so that a change can be tested before it is made.

import { existsSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { hasWildcard, replaceIncludes, wildcardTest } from '../../features/render/adopted/nginx-include.ts';
import { realTarget } from '../real-target.ts';
import { readableText } from './haproxy-check.ts';

const MAX_FILES = 20_000;
const COPY_NAME = /\/[^\s"]*\/\.reeve-copy-(\d+)/g;

export interface NginxFiles {
  readonly directory: string;
  /** The files with symlinks resolved. The main file is first. */
  readonly paths: readonly string[];
  /** The content of each file, in which every `include` refers to copies. */
  readonly texts: readonly string[];
}

const copyName = (index: number): string => `.reeve-copy-${index}`;

/** Reads the configuration as if the file at the resolved path `target` contained `text`. */
export function nginxFiles(main: string, target: string, text: string): NginxFiles {
  const directory = dirname(main);
  const indexes = new Map([[realTarget(main), 0]]);
  const include = (path: string): string => {
    if (indexes.size >= MAX_FILES || (path !== target && !existsSync(path))) return `include "${path}";`;
    const index = indexes.get(path) ?? indexes.size;
    indexes.set(path, index);
    return `include ${copyName(index)};`;
  };
  const redirect = (pattern: string): string =>
    expand(resolve(directory, pattern), target).map(realTarget).map(include).join(' ');
  const texts: string[] = [];
  // The loop also visits the files that it adds.
  for (const path of indexes.keys())
    texts.push(replaceIncludes(path === target ? text : readableText(path), redirect));
  return { directory, paths: [...indexes.keys()], texts };
}

/** Expands wildcards as glob(3) would if `target` existed. */
function expand(pattern: string, target: string): readonly string[] {
  if (!hasWildcard(pattern)) return [pattern];
  const wanted = wildcardTest(basename(pattern));
  return expand(dirname(pattern), target).flatMap((folder) => {
    const names = new Set(namesIn(folder));
    if (realTarget(join(folder, basename(target))) === target) names.add(basename(target));
    return [...names]
      .filter((name) => wanted.test(name))
      .sort()
      .map((name) => join(folder, name));
  });
}

function namesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** Writes the copies into an empty folder, and returns the path of the main file. */
export function writeCopies({ directory, texts }: NginxFiles, folder: string): string {
  // nginx looks for certificates with a relative path beside the main file.
  for (const name of namesIn(directory)) symlinkSync(join(directory, name), join(folder, name));
  for (const [index, text] of texts.entries())
    writeFileSync(join(folder, copyName(index)), text, { encoding: 'latin1', flag: 'wx' });
  return join(folder, copyName(0));
}

export function withOriginalPaths(message: string, { paths }: NginxFiles): string {
  return message.replace(COPY_NAME, (all, index: string) => paths[Number(index)] ?? all);
}
