import type { HealthProblem } from '../../api/health.ts';
import { throttled } from '../../system/platform/throttle.ts';
import type { RenderContext } from './context.ts';
import { classifyReload, classifyUnit } from './core/reload-command.ts';
import { nginxMasters, readsFile } from './reload/stray-nginx.ts';
import type { RendererSpec } from './spec.ts';

const CACHE_MS = 500;

const isNginx = (unit: string): boolean => classifyUnit(unit).isNginx;

export const nginxUnits = ({ commands }: RendererSpec): string[] =>
  classifyReload(commands.reload).units.filter(isNginx);

/** Finds the units that renderers reload, but that are not running. A reload of such a unit usually succeeds. */
export class StoppedUnits {
  readonly refresh: () => Promise<void>;
  #stopped: ReadonlySet<string> = new Set();
  #strays: ReturnType<typeof nginxMasters> = [];

  constructor(
    { clock, specs }: Pick<RenderContext, 'clock' | 'specs'>,
    isStopped: (unit: string) => Promise<boolean>,
  ) {
    this.refresh = throttled(clock, CACHE_MS, async () => {
      const stopped = new Set<string>();
      for (const unit of new Set(specs().flatMap(({ commands }) => classifyReload(commands.reload).units)))
        if (await isStopped(unit)) stopped.add(unit);
      this.#stopped = stopped;
      this.#strays = [...stopped].some(isNginx) ? nginxMasters() : [];
    });
  }

  /** The renderer's units that are not running. An nginx that serves outside its unit counts as running. */
  of(spec: RendererSpec): readonly string[] {
    if (this.strayProblem(spec) !== undefined) return [];
    return classifyReload(spec.commands.reload).units.filter((unit) => this.#stopped.has(unit));
  }

  problems(spec: RendererSpec): readonly HealthProblem[] {
    const stray = this.strayProblem(spec);
    if (stray !== undefined) return [stray];
    return this.of(spec).map((unit) => ({
      what: 'unit',
      severity: 'warning',
      text: `${unit} is not running, so it does not use the file of renderer '${spec.name}'`,
      next: `see 'systemctl status ${unit}', and run 'systemctl enable --now ${unit}'`,
    }));
  }

  /** Reports an nginx that serves requests although its unit is stopped. */
  strayProblem(spec: RendererSpec): HealthProblem | undefined {
    const units = nginxUnits(spec);
    const unit = units.every((name) => this.#stopped.has(name)) && units[0];
    const pid = unit && this.#strays.find(({ title }) => readsFile(title, spec.target, unit))?.pid;
    if (!pid) return undefined;
    return {
      what: 'unit',
      severity: 'warning',
      text: `nginx runs as process ${pid} outside the stopped unit ${unit}, so it does not reload ${spec.target}`,
      next: `stop it with 'kill -QUIT ${pid}', and run 'systemctl start ${unit}'`,
    };
  }
}
