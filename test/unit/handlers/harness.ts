import '../../support/checked-ledger.ts';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { MemberInfo } from '../../../src/events/event.ts';
import type { NamedHandlerSpec } from '../../../src/handlers/config/named-handler.ts';
import { parseSerfEntry } from '../../../src/handlers/config/serf-entry.ts';
import type { HandlerContext, HandlerLimits } from '../../../src/handlers/context.ts';
import { HandlerRunner, type HandlerRunnerOptions } from '../../../src/handlers/runner.ts';
import { SYSTEM_CLOCK } from '../../../src/runtime/platform.ts';
import { systemRandom } from '../../../src/runtime/system.ts';
import { viewFilter } from '../../../src/view-policy/view.ts';
import { has } from '../../support/machine.ts';
import { clusterFacts } from '../../support/member.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { DEFAULT_GUARDS } from '../view-policy/samples.ts';
import { fakeView } from './member-events/ledger/fake-view.ts';

/** A context that records the log lines and query responses of handlers. */
class FakeContext implements HandlerContext {
  readonly lines: string[] = [];
  /** These warnings are separate from `lines`, because any script can be slow on a busy machine. */
  readonly slowWarnings: string[] = [];
  readonly answers: { readonly id: number; readonly text: string }[] = [];
  tags = new Map([['role', 'web']]);
  table: MemberInfo[] = [];
  refusal: Error | undefined;

  self() {
    return { name: 'node-a', tags: this.tags };
  }

  readonly view = fakeView();
  readonly clock = SYSTEM_CLOCK;
  readonly random = systemRandom();

  facts() {
    return clusterFacts(this.table, { nobodyToJoin: true });
  }

  respond(id: number, payload: Uint8Array): void {
    if (this.refusal !== undefined) throw this.refusal;
    this.answers.push({ id, text: Buffer.from(payload).toString() });
  }

  log(level: string, text: string): void {
    // On a machine without pipes for handlers, every log would start with this warning.
    if (text.startsWith('Handlers get sockets') && !has('/proc')) return;
    (text.includes('slow, execution exceeding') ? this.slowWarnings : this.lines).push(`[${level}] ${text}`);
  }
}

/** Creates a runner that starts real shells, and a folder for their output. Both are cleaned up after the test. */
export function realRunner(specs: readonly string[], limits: Partial<HandlerLimits> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'handlers-'));
  const context = new FakeContext();
  const expand = (list: readonly string[]) =>
    list.map((text) => parseSerfEntry(text.replaceAll('DIR', folder)));
  const runner = new HandlerRunner({
    serfEntries: expand(specs),
    context,
    limits: { termGraceMs: 300, stopWaitMs: 10_000, ...limits },
  });
  onTestFinished(async () => {
    await runner.stop();
    removeFolder(folder);
  });
  return {
    runner,
    context,
    folder,
    expand,
    file: (name: string): string => textOf(join(folder, name)),
  };
}

/** Returns the spec of a named handler, with defaults for everything except `fields`. */
export function namedHandler(
  name: string,
  fields: Partial<NamedHandlerSpec> & { readonly run: string },
): NamedHandlerSpec {
  const { run, ...rest } = fields;
  return {
    name,
    kind: 'classic',
    command: ['/bin/sh', '-c', run],
    shown: run,
    filters: [{ type: '*' }],
    skipStale: false,
    members: viewFilter({}),
    timeoutMs: 10_000,
    stopGraceMs: 300,
    queue: { limit: 100, overflow: 'drop-oldest' },
    retry: { attempts: 1, backoffMs: 10, maxBackoffMs: 20, jitter: 0 },
    concurrency: 1,
    user: undefined,
    directory: undefined,
    environment: { inherit: undefined, set: new Map() },
    rerunInterrupted: false,
    policy: { guards: DEFAULT_GUARDS, wait: { minMs: 10, maxMs: 50 }, splayMs: 0, resyncMs: 0 },
    acknowledge: false,
    inFlight: 10,
    fingerprint: JSON.stringify([name, run, rest.timeoutMs ?? 0]),
    ...rest,
  };
}

/** Creates a runner for named handlers. `DIR` in their commands expands to a temporary folder. */
export function namedRunner(specs: readonly NamedHandlerSpec[], options: Partial<HandlerRunnerOptions> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'handlers-'));
  const context = new FakeContext();
  const expand = (spec: NamedHandlerSpec): NamedHandlerSpec => ({
    ...spec,
    command: spec.command.map((word) => word.replaceAll('DIR', folder)),
  });
  const runner = new HandlerRunner({
    serfEntries: [],
    namedHandlers: specs.map(expand),
    context,
    ...options,
    limits: { termGraceMs: 300, stopWaitMs: 10_000, ...options.limits },
  });
  onTestFinished(async () => {
    await runner.abort();
    removeFolder(folder);
  });
  return { runner, context, folder, expand, file: (name: string) => textOf(join(folder, name)) };
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** Returns true if the process exists and is not a zombie. */
export function alive(pid: number): boolean {
  try {
    if (!has('/proc')) return process.kill(pid, 0);
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}
