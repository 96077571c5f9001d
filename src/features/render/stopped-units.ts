import type { HealthProblem } from '../../api/health.ts';
import { throttled } from '../../system/platform/throttle.ts';
import { reloadedUnits } from '../../system/systemd/reloaded-units.ts';
import type { RenderContext } from './context.ts';
import type { RendererSpec } from './spec.ts';

const CACHE_MS = 500;

/** Finds the units that renderers reload, but that are not running. A reload of such a unit usually succeeds. */
export class StoppedUnits {
  readonly refresh: () => Promise<void>;
  #stopped: ReadonlySet<string> = new Set();

  constructor(
    { clock, specs }: Pick<RenderContext, 'clock' | 'specs'>,
    isStopped: (unit: string) => Promise<boolean>,
  ) {
    this.refresh = throttled(clock, CACHE_MS, async () => {
      const stopped = new Set<string>();
      for (const unit of new Set(specs().flatMap(({ commands }) => reloadedUnits(commands.reload))))
        if (await isStopped(unit)) stopped.add(unit);
      this.#stopped = stopped;
    });
  }

  problems({ name, commands }: RendererSpec): readonly HealthProblem[] {
    return reloadedUnits(commands.reload)
      .filter((unit) => this.#stopped.has(unit))
      .map((unit) => ({
        what: 'unit',
        severity: 'warning',
        text: `${unit} is not running, so it does not use the file of renderer '${name}'`,
        next: `see 'systemctl status ${unit}', and run 'systemctl enable --now ${unit}'`,
      }));
  }
}
