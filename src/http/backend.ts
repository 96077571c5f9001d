import type { CheckRecord } from '../events/checks.ts';
import type { DutyList } from '../events/duties.ts';
import type { HealthRecord, MemberListRecord, NodeMetrics } from '../events/health.ts';
import type { History, MemberDetail } from '../events/history.ts';
import type { RendererRecord } from '../events/renders.ts';
import type { HandlerRecord } from '../events/runs.ts';

/** What the HTTP server needs from an agent; the agent supplies it, so the server knows no agent. */
export interface HttpBackend {
  members(): MemberListRecord;
  /** Throws a CodedError `ERR_MEMBER_UNKNOWN`. */
  member(name: string): MemberDetail;
  health(): HealthRecord;
  duties(): DutyList;
  checks(): readonly CheckRecord[];
  handlers(): readonly HandlerRecord[];
  renderers(): readonly RendererRecord[];
  nodeMetrics(): NodeMetrics;
  readonly history: History;
}
