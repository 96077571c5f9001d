import type { CheckRecord } from '../api/checks.ts';
import type { DutyList } from '../api/duties.ts';
import type { HandlerRecord } from '../api/handlers.ts';
import type { HealthRecord, MemberListRecord, NodeMetrics } from '../api/health.ts';
import type { History, MemberDetail } from '../api/history.ts';
import type { RendererRecord } from '../api/renderers.ts';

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
