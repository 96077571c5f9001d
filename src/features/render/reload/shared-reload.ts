import { statSync } from 'node:fs';
import { tryOr } from '../../../base/try-or.ts';
import { readFile } from '../../../system/files/files.ts';
import { classifyReload } from '../core/reload-command.ts';
import type { ReloadResult } from '../core/reload-state.ts';
import { identityOf } from '../file/target.ts';
import { fillArguments, type RendererSpec } from '../spec.ts';

const MAX_SCRIPT_BYTES = 1024 * 1024;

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

/** Renderers share a run if this key is equal. A renderer's own name equals no other key. */
function commandOf({ commands, name }: RendererSpec, target: string): string {
  const argv = fillArguments(commands.reload ?? [], { name, target, staged: target });
  const { sharing } = classifyReload(argv);
  if (sharing !== 'nginx-script') return sharing === 'always' ? JSON.stringify(argv) : name;
  // Each nginx recipe has its own copy of the script, which the operator may edit.
  const text = tryOr(() => readFile(argv[0] ?? '', MAX_SCRIPT_BYTES)?.bytes.toString('latin1'), undefined);
  return !text || text.includes('REEVE_') ? name : JSON.stringify(argv.with(0, text));
}
