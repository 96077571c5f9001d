import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { tryOr } from '../../../base/try-or.ts';
import { readFile } from '../../../system/files/files.ts';
import type { ReloadResult } from '../core/reload-state.ts';
import { identityOf } from '../file/target.ts';
import { fillArguments, type RendererSpec } from '../spec.ts';

const MAX_SCRIPT_BYTES = 1024 * 1024;
/** `SCRIPT --reload NGINX CONFIG PREFIX DIRECTIVES` precedes the reload command. */
const NGINX_SCRIPT_WORDS = 6;
const NEUTRAL_WORD = /^(?:sudo|timeout|-.*|[\d.]+[sm]?)$/;

/** The renderers of this process whose files are written, and wait for a reload. */
const waiting = new Set<SharedReload>();
/** The renderers that are about to write their files, with their reload commands. */
const writing = new Map<SharedReload, string>();

/** One renderer's place among those with an identical reload command. One run of the command serves them all. */
export class SharedReload {
  #command = '';
  #path = '';
  #isRunning = false;
  #served: { readonly version: string; readonly result: ReloadResult } | undefined;

  /** Asks the renderers with the same command to delay it until `endWrite`, so that it covers this file too. */
  beginWrite(spec: RendererSpec): void {
    writing.set(this, commandOf(spec, spec.target));
  }

  endWrite(): void {
    writing.delete(this);
  }

  get hasWritingPeer(): boolean {
    return [...writing.values()].includes(this.#command);
  }

  /** Call this after the file has been written. */
  join(spec: RendererSpec, path: string): void {
    const command = commandOf(spec, path);
    if (command !== this.#command) this.#served = undefined;
    [this.#command, this.#path] = [command, path];
    waiting.add(this);
  }

  leave(): void {
    waiting.delete(this);
    this.#served = undefined;
  }

  /** The result of the first successful command that began after the file's current version was written. */
  get result(): ReloadResult | undefined {
    return this.#served && this.#served.version === this.#version() ? this.#served.result : undefined;
  }

  /** True while another renderer runs the command. Its load may not have begun yet. */
  get isTaken(): boolean {
    return this.#peers().some((peer) => peer.#isRunning);
  }

  /** @param command resolves with undefined if it has failed, in which case each renderer runs its own */
  async run(command: () => Promise<ReloadResult | undefined>): Promise<ReloadResult | undefined> {
    const covered = this.#peers()
      .filter((peer) => peer.result === undefined)
      .map((peer) => ({ peer, version: peer.#version() }));
    this.#isRunning = true;
    const result = await command().finally(() => {
      this.#isRunning = false;
    });
    for (const { peer, version } of covered)
      if (result?.type === 'sent' && waiting.has(peer)) peer.#served = { version, result };
    return result;
  }

  #peers(): SharedReload[] {
    return [...waiting].filter((peer) => peer !== this && peer.#command === this.#command);
  }

  #version(): string {
    return tryOr(() => identityOf(statSync(this.#path)), '');
  }
}

/** An unknown wrapper shares nothing, because it or a program that it calls may act on `REEVE_TARGET`. */
function commandOf({ commands, name }: RendererSpec, target: string): string {
  const argv = fillArguments(commands.reload ?? [], { name, target, staged: target });
  const script = nginxScriptOf(argv);
  const command = argv.slice(script ? NGINX_SCRIPT_WORDS : 0).map((word) => basename(word));
  if (command.find((word) => !NEUTRAL_WORD.test(word)) !== 'systemctl') return name;
  return JSON.stringify(script ? argv.with(0, script) : argv);
}

/** The text of the nginx recipe's script, of which each recipe has a copy that the operator may edit. */
function nginxScriptOf([path = '', flag]: readonly string[]): string | undefined {
  if (flag !== '--reload') return undefined;
  const text = tryOr(() => readFile(path, MAX_SCRIPT_BYTES)?.bytes.toString('latin1'), undefined);
  return text?.includes('REEVE_') ? undefined : text;
}
