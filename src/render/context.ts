import type { MemberInfo } from '../events/event.ts';
import type { LoopContext } from '../policy/loop.ts';
import type { AttemptRecorder } from './attempt-record.ts';
import type { OwnWrites } from './file/siblings.ts';
import type { RendererSpec } from './spec.ts';

/** What renderers need from the agent that runs them. */
export interface RenderContext extends LoopContext {
  self(): MemberInfo;
  /** The wall clock, for people. */
  date(): Date;
  /** A directory of the agent for a renderer's helpers; undefined when it keeps nothing on disk. */
  spare(name: string): string | undefined;
  /** All configured renderers, some of which may share a file. */
  specs(): readonly RendererSpec[];
  readonly ownWrites: OwnWrites;
  /** What commands find in their environment. */
  readonly env: Readonly<Record<string, string>>;
  /** Where attempts are kept for the next start of the agent. */
  readonly recorder?: AttemptRecorder | undefined;
}
