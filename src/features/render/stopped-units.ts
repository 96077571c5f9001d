import type { HealthProblem } from '../../api/health.ts';
import { throttled } from '../../system/platform/throttle.ts';
import type { UnitOutage, UnitState, UnitWatch } from '../../system/systemd/unit-watch.ts';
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
  readonly #specs: RenderContext['specs'];
  #states: ReadonlyMap<string, UnitState> = new Map();
  #strays: ReturnType<typeof nginxMasters> = [];

  constructor({ clock, specs }: Pick<RenderContext, 'clock' | 'specs'>, watch: Pick<UnitWatch, 'statesOf'>) {
    this.#specs = specs;
    this.refresh = throttled(clock, CACHE_MS, async () => {
      const units = specs().flatMap(({ commands }) => classifyReload(commands.reload).units);
      this.#states = await watch.statesOf(new Set(units));
      this.#strays = units.some((unit) => isNginx(unit) && this.#hasStopped(unit)) ? nginxMasters() : [];
    });
  }

  /** The renderer's units that have stopped, or that have been starting or stopping for longer than a restart takes. */
  of(spec: RendererSpec): readonly string[] {
    return this.#outagesOf(spec)
      .filter(({ name, mayBeRestarting }) => !mayBeRestarting || this.#hasStopped(name))
      .map(({ name }) => name);
  }

  /** A unit of any renderer that is not running. A unit that may be restarting comes last. */
  outage(): UnitOutage | undefined {
    const outages = this.#specs().flatMap((spec) => this.#outagesOf(spec));
    return outages.find(({ mayBeRestarting }) => !mayBeRestarting) ?? outages[0];
  }

  problems(spec: RendererSpec): readonly HealthProblem[] {
    const stray = this.strayProblem(spec);
    if (stray !== undefined) return [stray];
    return this.of(spec).map((unit) => ({
      what: 'unit',
      severity: 'warning',
      ...(this.#hasStopped(unit)
        ? {
            text: `${unit} is not running, so it does not use the file of renderer '${spec.name}'`,
            next: `see 'systemctl status ${unit}', and run 'systemctl enable --now ${unit}'`,
          }
        : {
            text: `${unit} has not finished starting or stopping, so it does not use the file of renderer '${spec.name}'`,
            next: `see 'systemctl status ${unit}' and 'journalctl -u ${unit}'`,
          }),
    }));
  }

  /** Reports an nginx that serves requests although its unit is stopped. */
  strayProblem(spec: RendererSpec): HealthProblem | undefined {
    const units = nginxUnits(spec);
    const unit = units.every((name) => this.#hasStopped(name)) && units[0];
    const pid = unit && this.#strays.find(({ title }) => readsFile(title, spec.target, unit))?.pid;
    if (!pid) return undefined;
    return {
      what: 'unit',
      severity: 'warning',
      text: `nginx runs as process ${pid} outside the stopped unit ${unit}, so it does not reload ${spec.target}`,
      next: `stop it with 'kill -QUIT ${pid}', and run 'systemctl start ${unit}'`,
    };
  }

  /** An nginx that serves outside its unit counts as running. */
  #outagesOf(spec: RendererSpec): readonly UnitOutage[] {
    const isAllRunning = this.#states.values().every(({ activity }) => activity === 'running');
    if (isAllRunning || this.strayProblem(spec) !== undefined) return [];
    return classifyReload(spec.commands.reload).units.flatMap((name) => {
      const state = this.#states.get(name);
      if (state === undefined || state.activity === 'running') return [];
      return { name, mayBeRestarting: state.mayBeRestarting };
    });
  }

  #hasStopped(unit: string): boolean {
    return this.#states.get(unit)?.activity === 'stopped';
  }
}
