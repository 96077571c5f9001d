import type {
  JobCandidate,
  JobPlan,
  JobTargets,
  RunStatus,
  TargetRecord,
} from '../../../../../src/api/jobs.ts';
import { CodedError } from '../../../../../src/base/errors.ts';
import type { AgentClient } from '../../../../../src/cli/command.ts';
import { sha256 } from '../../../../../src/cli/commands/job/outputs.ts';

/** An agent that answers the job operations from a script. */

export const ID = '20261226-060102-k3x9qa';
const NOW = '2026-12-26T06:01:02.000Z';

export const PLAN: JobPlan = {
  request: {
    id: ID,
    job: 'deploy',
    args: ['v42'],
    inputDigest: '',
    targets: ['web1', 'web2'],
    round: 1,
    expires: NOW,
  },
  rollout: { batch: 1, maxFailures: 0, drainTimeoutMs: 1_000 },
  by: 'ops',
};

export function statusOf(
  state: RunStatus['state'],
  targets: readonly TargetRecord[],
  plan = PLAN,
): RunStatus {
  const counts: Record<string, number> = {};
  for (const target of targets) counts[target.state] = (counts[target.state] ?? 0) + 1;
  const summary = { id: ID, job: 'deploy', state, by: 'ops', coordinator: 'lb', startedAt: NOW, counts };
  return { ...summary, total: targets.length, plan, version: 1, targets, notes: [] };
}

export class FakeAgent {
  candidates: JobCandidate[] = ['web1', 'web2'].map((node) => ({
    node,
    drain: false,
    reboot: false,
    signed: false,
  }));
  absent: JobTargets['absent'];
  /** The replies to successive requests for the run. The last reply is repeated. */
  replies: (RunStatus | Error | (() => Promise<never>))[] = [statusOf('succeeded', [])];
  readonly outputs = new Map<string, Buffer>();
  readonly calls: { readonly name: string; readonly request: Readonly<Record<string, unknown>> }[] = [];

  readonly client: Partial<AgentClient> = {
    call: (async (name: string, request: Readonly<Record<string, unknown>>) => {
      this.calls.push({ name, request });
      if (name === 'job-targets') return { id: ID, now: NOW, targets: this.candidates, absent: this.absent };
      if (name === 'on-members') return { answers: [], remaining: [] };
      if (name === 'job-output') {
        const output = this.outputs.get(String(request['node']));
        if (output === undefined) throw new CodedError('ERR_RPC_REMOTE', 'the target is unreachable');
        return { node: request['node'], output: output.toString('base64'), cutBytes: 0 };
      }
      const reply = this.replies.length > 1 ? this.replies.shift() : this.replies[0];
      if (reply instanceof Error) throw reply;
      return typeof reply === 'function' ? reply() : reply;
    }) as AgentClient['call'],
  };

  /** Stores a target's output, and returns the target's record. */
  ended(node: string, output: string | Buffer, more: Partial<TargetRecord> = {}): TargetRecord {
    const bytes = Buffer.from(output);
    this.outputs.set(node, bytes);
    return {
      node,
      state: 'succeeded',
      exitCode: 0,
      outputBytes: bytes.length,
      outputDigest: sha256(bytes),
      ...more,
    };
  }

  requests(name: string): Readonly<Record<string, unknown>>[] {
    return this.calls.filter((call) => call.name === name).map(({ request }) => request);
  }

  plan(name = 'job-start'): JobPlan {
    return JSON.parse(String(this.requests(name)[0]?.['plan']));
  }
}
