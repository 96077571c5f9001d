import type { CheckRecord } from './checks.ts';
import type { DutyList } from './duties.ts';
import type {
  HandlerRecord,
  HandlerTestRecord,
  HandlerTestRequest,
  OutcomeRecord,
  RunRecord,
} from './handlers.ts';
import type { HealthRecord, MemberListRecord } from './health.ts';
import type { HistoryPage, HistoryRequest, MemberDetail, WhyAnswer } from './history.ts';
import type { MaintRecord, MaintRequest } from './maintenance.ts';
import type { PreviewRecord, RendererRecord, RenderRunRecord } from './renderers.ts';

type Empty = Record<never, never>;
type Named = { readonly name: string };

/** The request and the reply of each of reeve's own operations. */
interface Operations {
  'member-list': [Empty, MemberListRecord];
  member: [Named, MemberDetail];
  history: [HistoryRequest, HistoryPage];
  why: [Named, WhyAnswer];
  health: [Empty, HealthRecord];
  maint: [Empty, MaintRecord];
  'maint-set': [MaintRequest, MaintRecord];
  duties: [Empty, DutyList];
  'duty-take': [Named, Empty];
  checks: [Empty, readonly CheckRecord[]];
  renderers: [Empty, readonly RendererRecord[]];
  'render-preview': [Named, PreviewRecord];
  render: [Named, RenderRunRecord];
  handlers: [Empty, readonly HandlerRecord[]];
  'handler-log': [Named & { readonly limit: number }, readonly RunRecord[]];
  'handler-rerun': [Named & { readonly run: number }, OutcomeRecord];
  'handler-test': [HandlerTestRequest, HandlerTestRecord];
  approve: [Named, Empty];
}

export type OperationName = keyof Operations;
export type RequestOf<N extends OperationName> = Operations[N][0];
export type ReplyOf<N extends OperationName> = Operations[N][1];

/** The agent's implementation of every operation. The message of a thrown error goes to the client. */
export type OperationHandlers = {
  readonly [N in OperationName]: (request: RequestOf<N>) => ReplyOf<N> | Promise<ReplyOf<N>>;
};
