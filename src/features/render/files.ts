import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { isUnitStopped, queryUnit } from '../../system/systemd/unit-state.ts';
import { UnitWatch } from '../../system/systemd/unit-watch.ts';
import type { RenderContext } from './context.ts';
import { holdsContent } from './file/compose.ts';
import { isBeingWritten } from './file/open-writers.ts';
import { readTarget, withTarget } from './file/target.ts';
import { TargetWatch } from './file/watch.ts';
import { prepareRenderer } from './prepare.ts';
import { readUnloaded } from './reload/unloaded.ts';
import type { RendererSpec } from './spec.ts';
import { render } from './transaction.ts';

export type RenderFiles = ReturnType<typeof systemFiles>;

/**
 * How a renderer reaches its template, its target and its unit. The simulator replaces these functions.
 *
 * @param isOpen checks whether a process has a file open for writing
 */
export function systemFiles(isOpen = isBeingWritten) {
  return {
    prepare: prepareRenderer,
    hasContent,
    render,
    readUnloaded: ({ target }: RendererSpec, spare: string | undefined) =>
      withTarget(target, spare, readUnloaded).catch(() => undefined),
    isUnitStopped,
    watchUnits: ({ clock }: RenderContext, signal: AbortSignal): Pick<UnitWatch, 'statesOf'> =>
      new UnitWatch(clock, (unit) => queryUnit(unit, signal)),
    watch: ({ clock, ownWrites }: RenderContext, onChange: () => void) =>
      new TargetWatch(clock, onChange, isOpen, ownWrites),
  };
}

async function hasContent(spec: RendererSpec): Promise<boolean> {
  try {
    return holdsContent(spec, (await withTarget(spec.target, undefined, readTarget))?.bytes);
  } catch {
    // The target file is unreadable, and the first render will report the error. If the directory exists,
    // assume that the file has content.
    return existsSync(dirname(spec.target));
  }
}
