import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import type { CheckRecord } from '../../../../src/api/checks.ts';
import type { DutyList } from '../../../../src/api/duties.ts';
import type { HandlerRecord } from '../../../../src/api/handlers.ts';
import type { HealthRecord, MemberRecord } from '../../../../src/api/health.ts';
import type { MemberDetail } from '../../../../src/api/history.ts';
import type { JobList, RunStatus } from '../../../../src/api/jobs.ts';
import type { OperationHandlers } from '../../../../src/api/operations.ts';
import type { RendererRecord } from '../../../../src/api/renderers.ts';
import { CodedError } from '../../../../src/base/errors.ts';
import { Journal } from '../../../../src/runtime/history/journal.ts';
import type { AccessRules } from '../../../../src/servers/http/access.ts';
import type { HttpBackend, NodeMetrics } from '../../../../src/servers/http/backend.ts';
import { Histograms, type HttpServerOptions, listenHttp } from '../../../../src/servers/http/server.ts';
import { stubOperations } from '../../api/stub-operations.ts';

const STARTED = '2026-12-26T06:01:02.000Z';
const REQUEST = { id: '20261226-060102-k3x9qa', job: 'deploy', targets: ['db1'], round: 1, expires: STARTED };

/** A run with `s3cret` in every field that HTTP readers must not see. */
const RUN: RunStatus = {
  id: REQUEST.id,
  job: REQUEST.job,
  state: 'succeeded',
  by: 'root',
  coordinator: 'db1',
  startedAt: STARTED,
  total: 1,
  counts: { succeeded: 1 },
  plan: {
    request: { ...REQUEST, args: ['s3cret'], inputDigest: 's3cret' },
    signature: 's3cret',
    rollout: { batch: 1, drainTimeoutMs: 1_000 },
    by: 'root',
  },
  version: 3,
  targets: [{ node: 'db1', state: 'succeeded', outputBytes: 7, outputDigest: 's3cret' }],
  notes: [],
};

export const MEMBER: MemberRecord = {
  name: 'db1',
  address: '10.0.0.1',
  port: 7946,
  status: 'alive',
  tags: { role: 'db' },
  agent: 'reeve 0.2.0',
  self: true,
};

/** A backend whose answers a test scripts by assigning. */
export class FakeBackend implements HttpBackend {
  memberList: MemberRecord[] = [MEMBER];
  checkList: readonly CheckRecord[] = [];
  handlerList: HandlerRecord[] = [];
  rendererList: RendererRecord[] = [];
  nodeFigures: NodeMetrics = {
    members: [],
    counters: new Map(),
    stats: new Map(),
    loads: [],
    jobCounts: [],
    isDrained: false,
  };
  jobList: JobList = { node: 'db1', jobs: [], runs: [] };
  readonly history = new Journal({ entries: 1_000, ageMs: Number.POSITIVE_INFINITY });
  record: HealthRecord = {
    node: 'db1',
    status: 'ok',
    live: true,
    ready: true,
    score: 0,
    version: '4.0.0',
    problems: [],
  };

  readonly operations: OperationHandlers = {
    ...stubOperations(),
    'member-list': () => this.members(),
    member: ({ name }) => this.member(name),
    health: () => this.record,
    'cluster-health': () => ({ node: 'db1', problems: [], silent: [], not_asked: [] }),
    duties: () => this.duties(),
    services: () => ({ node: 'db1', services: [] }),
    jobs: () => this.jobList,
    job: () => RUN,
    settings: () => ({ node: 'db1', settings: [], bytes: 0, warnings: [] }),
    checks: () => this.checkList,
    handlers: () => this.handlerList,
    renderers: () => this.rendererList,
  };

  members() {
    return { node: 'db1', now: '2026-12-22T20:00:00.000Z', warnings: [], members: this.memberList };
  }

  member(name: string): MemberDetail {
    const member = this.memberList.find((one) => one.name === name);
    if (member === undefined) throw new CodedError('ERR_MEMBER_UNKNOWN', `No member '${name}'`);
    const why = { verdict: 'db1 is alive.', sentences: ['It joined.'], next: [] };
    return { member, why, history: this.history.entries({ node: (one) => one === name }) };
  }

  duties(): DutyList {
    const here = { phase: 'owning', epoch: 7, why: 'it had no owner' } as const;
    const one = { owners: [{ node: 'db1', epoch: 7 }], offered: [{ node: 'db1', weight: 1 }] };
    const health = { state: 'owned', acting: ['db1'], failing: [], ineligible: [], problems: [] } as const;
    return { node: 'db1', duties: [{ name: 'vip', ...one, ...health, here }] };
  }

  scrapeInstances: HttpBackend['scrapeInstances'] = () => [];

  nodeMetrics(): NodeMetrics {
    return this.nodeFigures;
  }
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

interface Asked {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

const OPEN: AccessRules = { hosts: [], token: '', mayRead: async () => true };

/** A server on a free port with a scripted backend; disposing closes it and every connection to it. */
export async function rig(more: Partial<AccessRules & HttpServerOptions> = {}) {
  const errors: string[] = [];
  const backend = new FakeBackend();
  const measured = new Histograms();
  const server = await listenHttp({
    backend,
    measured,
    page: () => new Map(),
    host: '127.0.0.1',
    port: 0,
    access: { ...OPEN, ...more },
    onError: (text) => errors.push(text),
    ...more,
  });
  const agent = new Agent({ keepAlive: true });
  const sockets: Socket[] = [];
  return {
    backend,
    measured,
    server,
    errors,
    get(path: string, { method = 'GET', headers = {}, body }: Asked = {}): Promise<Answer> {
      return new Promise((resolve, reject) => {
        const options = { host: '127.0.0.1', port: server.port, path, method, headers, agent };
        const sent = request(options, (response) => {
          let text = '';
          response.setEncoding('utf8');
          response.on('data', (chunk) => {
            text += chunk;
          });
          response.once('end', () =>
            resolve({ status: response.statusCode ?? 0, headers: response.headers, text }),
          );
        });
        sent.once('error', reject);
        sent.end(body);
      });
    },
    /** A connection that sends `text`, and what comes back until the server hangs up. */
    raw(text: string): { readonly socket: Socket; readonly rest: Promise<string> } {
      const socket = connect(server.port, '127.0.0.1');
      sockets.push(socket);
      let received = '';
      socket.setEncoding('latin1').on('data', (chunk) => {
        received += chunk;
      });
      socket.on('error', () => undefined);
      const rest = new Promise<string>((resolve) => socket.once('close', () => resolve(received)));
      socket.write(text);
      return { socket, rest };
    },
    async [Symbol.asyncDispose](): Promise<void> {
      agent.destroy();
      for (const socket of sockets) socket.destroy();
      await server.close();
    },
  };
}
