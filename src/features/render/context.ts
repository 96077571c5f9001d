import type { MemberInfo } from '../../events/event.ts';
import type { Clock } from '../../system/platform/clock.ts';
import type { LoopContext } from '../../view-policy/loop.ts';
import type { AttemptRecorder } from './attempt-record.ts';
import type { OwnWrites, SharedFiles } from './file/siblings.ts';
import type { HostNames } from './host-names.ts';
import type { RendererSpec } from './spec.ts';

/** The agent services that renderers depend on. */
export interface RenderContext extends LoopContext {
  readonly clock: Clock;
  self(): MemberInfo;
  /** The wall clock, for display. */
  date(): Date;
  /** A directory for a renderer's helper files; undefined if the agent keeps no state on disk. */
  spare(name: string): string | undefined;
  /** Returns all configured renderers. Several renderers may share one file. */
  specs(): readonly RendererSpec[];
  readonly hostNames?: HostNames;
  readonly ownWrites: OwnWrites;
  readonly sharedFiles: SharedFiles;
  readonly env: Readonly<Record<string, string>>;
  /** Persists attempts across restarts of the agent. */
  readonly recorder?: AttemptRecorder | undefined;
}
