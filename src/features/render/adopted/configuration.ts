// The whole configuration of HAProxy or nginx as one text, because a section in any of its files can send requests.

import { realpath } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { codeOf } from '../../../system/errors.ts';
import { expand, readRegularFile } from './included-files.ts';
import { nginxUpstreams } from './nginx.ts';
import { replaceIncludes } from './nginx-include.ts';
import { unquoted } from './section.ts';

const MAX_FILES = 4_096;
const MAX_CHARS = 8 << 20;
const MAX_DEPTH = 16;
/** Stands for an `include` while a file is split. No valid file contains it. */
const GAP = '\0';

export class Configuration {
  /** Each character represents one byte. */
  text = '';
  /** False if a file is unreadable, or a limit is exceeded. */
  isComplete = true;
  /** Where in `text` each file begins or continues. The paths have no symlinks. */
  readonly #parts: { readonly at: number; readonly path: string }[] = [];
  #files = 0;

  /** Joins the files in the order in which HAProxy reads them. */
  static async ofFiles(paths: readonly string[]): Promise<Configuration> {
    const configuration = new Configuration();
    for (const path of paths) {
      const file = await configuration.#read(path);
      if (file !== undefined) configuration.#append(file.path, file.text);
    }
    return configuration;
  }

  /** Replaces each `include` with the files that it names. */
  static async ofNginx(main: string): Promise<Configuration> {
    const configuration = new Configuration();
    await configuration.#include(main, dirname(main), 0);
    configuration.isComplete &&= configuration.#parts.length > 0;
    return configuration;
  }

  /** @param path has no symlinks */
  has(path: string): boolean {
    return this.#parts.some((part) => part.path === path);
  }

  pathAt(offset: number): string | undefined {
    return this.#parts.findLast(({ at }) => at <= offset)?.path;
  }

  pathOfUpstream(name: string): string | undefined {
    const upstream = nginxUpstreams(this.text).find(({ words }) => unquoted(words[1]) === name);
    return upstream && this.pathAt(upstream.at);
  }

  async #include(name: string, directory: string, depth: number): Promise<void> {
    const file = await this.#read(name, depth);
    if (file === undefined) return;
    const patterns: string[] = [];
    const pieces = replaceIncludes(file.text.replaceAll(GAP, ' '), (pattern) => {
      patterns.push(resolve(directory, pattern));
      return GAP;
    }).split(GAP);
    for (const [index, piece] of pieces.entries()) {
      this.#append(file.path, piece);
      const pattern = patterns[index];
      const matches = pattern === undefined ? [] : await expand(pattern, (error) => this.#failed(error));
      for (const path of matches) await this.#include(path, directory, depth + 1);
    }
  }

  async #read(
    name: string,
    depth = 0,
  ): Promise<{ readonly path: string; readonly text: string } | undefined> {
    this.#files += 1;
    try {
      if (depth > MAX_DEPTH || this.#files > MAX_FILES || this.text.length > MAX_CHARS)
        throw new Error('the configuration is too large');
      const path = await realpath(name);
      return { path, text: await readRegularFile(path) };
    } catch (error) {
      this.#failed(error);
      return undefined;
    }
  }

  /** A missing file hides nothing. */
  #failed(error: unknown): void {
    if (!['ENOENT', 'ENOTDIR'].includes(codeOf(error))) this.isComplete = false;
  }

  #append(path: string, text: string): void {
    this.#parts.push({ at: this.text.length, path });
    this.text += `${text}\n`;
  }
}
