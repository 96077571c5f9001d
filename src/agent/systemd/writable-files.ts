import type { HealthProblem } from '../../api/health.ts';
import { messageOf } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { Feature } from '../../feature-api/feature.ts';
import { type Clock, sleep } from '../../system/platform/clock.ts';
import type { UnitMounts } from '../../system/systemd/unit-mounts.ts';

const POLL_MS: Millis = 1_000;
/** A file must be unchanged for this long first, because mounting a version that was just replaced hides the new one. */
const SETTLE_MS: Millis = 200;
const RETRY_MS: Millis = 10_000;
const MAX_LIST_ATTEMPTS = 5;

interface Sources {
  readonly clock: Clock;
  readonly mounts: UnitMounts;
  readonly log: (level: 'INFO' | 'WARN', text: string) => void;
}

interface Detached {
  readonly version: string;
  readonly retryAt: Millis;
  readonly hasFailed: boolean;
}

/**
 * Keeps the single files in the unit's `ReadWritePaths` writable. systemd makes such a file writable with a bind mount,
 * which the kernel removes when a program such as `sed -i` replaces the file. This feature asks systemd to mount the new
 * file. It never mounts a path that the unit does not list.
 */
export class WritableFiles implements Feature {
  readonly operations = {};
  readonly #sources: Sources;
  readonly #detached = new Map<string, Detached>();
  readonly #abortController = new AbortController();

  constructor(sources: Sources) {
    this.#sources = sources;
    void this.#watch(this.#abortController.signal);
  }

  problems(): readonly HealthProblem[] {
    return [...this.#detached].map(([path, { hasFailed }]) => ({
      what: 'sandbox',
      severity: 'warning',
      text: `${path} was replaced or is on a read-only file system, so renderers and handlers cannot write it`,
      next: hasFailed
        ? "run 'reeve restart -service'; mounting the file again has failed (it needs systemd 248 and an agent that runs as root), and the agent's log has the reason"
        : 'wait a few seconds while systemd mounts the new file in the sandbox',
    }));
  }

  stop(): void {
    this.#abortController.abort();
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const paths = await this.#list(signal);
    while (paths.length > 0 && !signal.aborted) {
      for (const path of paths) await this.#check(path, signal);
      await sleep(this.#sources.clock, POLL_MS, signal);
    }
  }

  async #list(signal: AbortSignal): Promise<readonly string[]> {
    const { clock, mounts, log } = this.#sources;
    for (let attempt = 1; !signal.aborted; attempt += 1) {
      try {
        return await mounts.files(signal);
      } catch (error) {
        if (attempt === MAX_LIST_ATTEMPTS) {
          const consequence = "If a file in that list is replaced, run 'reeve restart -service'";
          log('INFO', `Cannot read the unit's ReadWritePaths: ${messageOf(error)}. ${consequence}`);
          break;
        }
        await sleep(clock, RETRY_MS, signal);
      }
    }
    return [];
  }

  async #check(path: string, signal: AbortSignal): Promise<void> {
    const { clock, mounts, log } = this.#sources;
    const version = await mounts.detachedVersion(path);
    if (version === undefined) return void this.#detached.delete(path);
    const known = this.#detached.get(path);
    if (known?.version === version && clock.now() < known.retryAt) return;
    const hasFailed = known?.hasFailed === true;
    this.#detached.set(path, { version, retryAt: 0, hasFailed });
    await sleep(clock, SETTLE_MS, signal);
    if (signal.aborted || (await mounts.detachedVersion(path)) !== version) return;
    const failed = (why: string, retryAt: Millis): void => {
      this.#detached.set(path, { version, retryAt, hasFailed: true });
      if (hasFailed || signal.aborted) return;
      const consequence = "Renderers and handlers cannot write the file. Run 'reeve restart -service'";
      log('WARN', `Cannot make ${path} writable in the systemd sandbox: ${why}. ${consequence}`);
    };
    try {
      await mounts.bind(path, signal);
    } catch (error) {
      return failed(messageOf(error), clock.now() + RETRY_MS);
    }
    // Another attempt would only add another read-only mount.
    if ((await mounts.detachedVersion(path)) === version)
      return failed('its file system is read-only', Number.POSITIVE_INFINITY);
    this.#detached.delete(path);
    log('INFO', `${path} was replaced, and is writable in the systemd sandbox again`);
  }
}
