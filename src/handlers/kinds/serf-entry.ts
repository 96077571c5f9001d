import { asBuffer } from '../../base/bytes.ts';
import { type ClusterEvent, describeEvent } from '../../events/event.ts';
import { memberTypesOf } from '../../events/filter.ts';
import { within } from '../../system/platform/clock.ts';
import { eventVariables, handlerEnvironment } from '../../system/scripts/environment.ts';
import type { RunOutcome, ScriptRun } from '../../system/scripts/outcome.ts';
import {
  type ProgramWork,
  programVariables,
  runHandlerProgram,
  runNamedProgram,
} from '../../system/scripts/program.ts';
import { scriptLaunch } from '../../system/scripts/spawn-spec.ts';
import { viewFilter } from '../../view-policy/view.ts';
import type { NamedHandlerSpec } from '../config/named-handler.ts';
import type { SerfEntry } from '../config/serf-entry.ts';
import type { HandlerParts, Job } from '../handler.ts';
import { handlerInput } from '../input/stdin.ts';
import { addsAndRemoves } from '../member-events/ledger/roles.ts';
import { unsentOutcome, unsentText } from '../queries/response.ts';
import { runModuleHandler, versionedUrl } from './module.ts';
import { type EventWork, PerEventHandler } from './per-event-queue.ts';

/**
 * Describes a named `classic` handler. The handler gets Serf's environment and input. If the event is a query, the
 * handler's stdout is sent as the response.
 */
export function classicWork(spec: NamedHandlerSpec, parts: HandlerParts): EventWork {
  return {
    spec,
    async run(job) {
      return answering(
        await (parts.runProgram ?? runNamedProgram)(spec, parts, workOf(job.event, parts)),
        job,
        parts,
      );
    },
    environment: (event) => programVariables(spec, new Map(eventVariables(event)), parts),
  };
}

function workOf(event: ClusterEvent, parts: HandlerParts): ProgramWork {
  const about = new Map(eventVariables(event));
  return {
    input: handlerInput(event),
    about,
    subject: describeEvent(event),
    keepBytes: keptBytes(event, parts),
  };
}

/** Output that is cut to the size limit is still too large as a response, so it is sent whole or not at all. */
function keptBytes({ type }: ClusterEvent, { limits }: HandlerParts): number | undefined {
  return type === 'query' ? limits.responseBytes : undefined;
}

/**
 * A script or module from `event_handlers`, with its handler. The text of the configuration entry is the handler's name.
 * The handler uses Serf's queue and messages, and never retries a failed run.
 */
export class SerfEntryHandler {
  entry: SerfEntry;
  readonly handler: PerEventHandler;
  readonly #parts: HandlerParts;
  /** The version of the module at its last event. Empty if the file was missing. */
  #version: string | undefined;

  constructor(entry: SerfEntry, parts: HandlerParts) {
    this.entry = entry;
    this.#parts = parts;
    this.handler = new PerEventHandler(this.#work(), parts, parts.serfEntryOrder);
  }

  edit(entry: SerfEntry): this {
    const isEdited = entry.text !== this.entry.text;
    this.entry = entry;
    if (isEdited) this.handler.reconfigure(this.#work());
    return this;
  }

  #work(): EventWork {
    const { kind, filters } = this.entry;
    const mayKeepList = kind === 'module' && addsAndRemoves(memberTypesOf(filters));
    return {
      ...entryWork(this.entry, this.#parts),
      ...(mayKeepList && { losesMemory: () => this.#hasChanged() }),
    };
  }

  async #hasChanged(): Promise<boolean> {
    const before = this.#version;
    this.#version = await versionedUrl(this.entry.command).catch(() => '');
    return before !== undefined && this.#version !== before;
  }
}

function entryWork(spec: SerfEntry, parts: HandlerParts): EventWork {
  const { context, limits } = parts;
  return {
    spec: {
      name: spec.text,
      kind: spec.kind,
      shown: spec.command,
      fingerprint: `event_handlers:${spec.text}`,
      queue: { limit: limits.queueLength, overflow: 'drop-oldest' },
      filters: spec.filters,
      members: viewFilter({}),
      timeoutMs: limits.timeoutMs,
      concurrency: 1,
      skipStale: false,
      retry: { attempts: 1, backoffMs: 0, maxBackoffMs: 0, jitter: 0 },
    },
    run: (job) => startInOrder(job.event, (earlier) => start(spec, job, parts, earlier)),
    environment: (event) => handlerEnvironment(event, { inherited: {}, self: context.self() }),
  };
}

/**
 * Maps each query to the handler runs that have started for it. The event object can serve as the key, because all
 * handlers receive the same object.
 */
const runsOn = new WeakMap<ClusterEvent, Promise<unknown>>();

/**
 * A handler's response to a query is delayed for at most this long, so that handlers listed earlier can respond first.
 * A query accepts only one response, and in Serf the first handler wins.
 */
const EARLIER_WAIT_MS = 250;

/**
 * Starts a handler run. The run receives a promise that resolves when the earlier runs for the same query have
 * finished.
 */
function startInOrder(
  event: ClusterEvent,
  begin: (earlier: Promise<unknown> | undefined) => Promise<ScriptRun>,
): Promise<ScriptRun> {
  const earlier = runsOn.get(event);
  const run = begin(earlier);
  if (event.type === 'query') runsOn.set(event, Promise.all([earlier, run.then(({ done }) => done)]));
  return run;
}

async function start(
  { kind, command }: SerfEntry,
  { event, cause }: Job,
  parts: HandlerParts,
  earlier: Promise<unknown> | undefined,
): Promise<ScriptRun> {
  const { context, limits, inherited } = parts;
  // If a query is replayed from the run history, no client is waiting for the response.
  const isAsked = event.type === 'query' && cause === 'event';
  if (kind === 'module') return runModuleHandler({ path: command, event, context, limits, isAsked });
  if (parts.runProgram !== undefined)
    return parts.runProgram(
      { command: command.split(' '), timeoutMs: limits.timeoutMs },
      parts,
      workOf(event, parts),
    );
  const run = await runHandlerProgram({
    parts,
    who: `Script '${command}'`,
    failed: `Error invoking script '${command}'`,
    command,
    launch: () => {
      const source = { inherited, self: context.self() };
      return scriptLaunch(command, handlerEnvironment(event, source));
    },
    input: handlerInput(event),
    keepBytes: keptBytes(event, parts),
    timeoutMs: limits.timeoutMs,
    termGraceMs: limits.termGraceMs,
    onSlow: () => context.log('WARN', `Script '${command}' slow, execution exceeding 1s`),
    logOutput: ({ output, tookMs }) => {
      context.metrics?.sample(`agent.invoke.${command}`, tookMs);
      context.log('DEBUG', `Event '${event.type}' script output: ${asBuffer(output).toString('utf8')}`);
    },
  });
  return answering(run, { event, cause }, parts, earlier);
}

/** Sends the output of a successful run as the response to a query. The run fails if the response is too large. */
function answering(
  run: ScriptRun,
  { event, cause }: Job,
  { context }: HandlerParts,
  earlier?: Promise<unknown>,
): ScriptRun {
  if (event.type !== 'query' || cause !== 'event') return run;
  const answer = async (outcome: RunOutcome): Promise<RunOutcome> => {
    if (!outcome.ok || outcome.output.length === 0) return outcome;
    if (earlier !== undefined) await within(context.clock, EARLIER_WAIT_MS, earlier);
    try {
      context.respond(event.id, outcome.output);
    } catch (error) {
      context.log('WARN', unsentText(event, error));
      return unsentOutcome(outcome, error);
    }
    return outcome;
  };
  return { ...run, done: run.done.then(answer) };
}
