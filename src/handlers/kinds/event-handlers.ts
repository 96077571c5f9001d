import { asBuffer } from '../../base/bytes.ts';
import { messageOf } from '../../base/errors.ts';
import { type ClusterEvent, describeEvent, type QueryEvent } from '../../events/event.ts';
import { matches } from '../../events/filter.ts';
import { within } from '../../system/platform/clock.ts';
import { eventVariables, handlerEnvironment } from '../../system/scripts/environment.ts';
import type { ProgramRun } from '../../system/scripts/outcome.ts';
import { runHandlerProgram, runSupervised, supervisedVariables } from '../../system/scripts/program.ts';
import { scriptLaunch } from '../../system/scripts/spawn-spec.ts';
import { handlerInput } from '../../system/scripts/stdin.ts';
import { selectEvent } from '../input/selection.ts';
import type { HandlerSpec } from '../spec.ts';
import type { SupervisedSpec } from '../supervised.ts';
import type { UnitParts } from '../unit.ts';
import { EventUnit, type Job } from './event-unit.ts';
import { runModuleHandler } from './module.ts';

/**
 * Creates a supervised `classic` handler. The handler gets Serf's environment and input. If the event is a query, the
 * handler's stdout is sent as the response.
 */
export function classicUnit(spec: SupervisedSpec, parts: UnitParts): EventUnit {
  return new EventUnit(
    {
      spec,
      concerns: (event) => {
        const part = selectEvent(spec.filters, spec.members, event, parts.context.self().name);
        return part === undefined ? [] : [part];
      },
      run: ({ event, cause }) =>
        runSupervised(spec, parts, {
          input: handlerInput(event),
          about: new Map(eventVariables(event)),
          subject: describeEvent(event),
          answer: (output) => {
            if (event.type === 'query' && cause === 'event') answerQuery(parts, event, output);
          },
        }),
      environment: (event) => supervisedVariables(spec, new Map(eventVariables(event)), parts),
    },
    parts,
  );
}

/**
 * Creates the handler for a script or module from `event_handlers`. The text of the configuration entry is the
 * handler's name. The handler uses Serf's queue and messages, and never retries a failed run.
 */
export function scriptUnit(spec: HandlerSpec, parts: UnitParts): EventUnit {
  const { context, limits } = parts;
  return new EventUnit(
    {
      spec: {
        name: spec.text,
        kind: spec.kind,
        shown: spec.command,
        fingerprint: scriptFingerprint(spec),
        queue: { limit: limits.queueLength, overflow: 'drop-oldest' },
        concurrency: 1,
        skipStale: false,
        retry: { attempts: 1, backoffMs: 0, maxBackoffMs: 0, jitter: 0 },
      },
      concerns: (event) => spec.filters.filter((filter) => matches(filter, event)).map(() => event),
      run: (job) => startInOrder(job.event, (earlier) => start(spec, job, parts, earlier)),
      environment: (event) => handlerEnvironment(event, { inherited: {}, self: context.self() }),
    },
    parts,
  );
}

/** Identifies an `event_handlers` entry across reloads. Identical entries have the same fingerprint. */
export function scriptFingerprint({ text }: HandlerSpec): string {
  return `event_handlers:${text}`;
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
  begin: (earlier: Promise<unknown> | undefined) => Promise<ProgramRun>,
): Promise<ProgramRun> {
  const earlier = runsOn.get(event);
  const run = begin(earlier);
  if (event.type === 'query') runsOn.set(event, Promise.all([earlier, run.then(({ done }) => done)]));
  return run;
}

async function start(
  { kind, command }: HandlerSpec,
  { event, cause }: Job,
  parts: UnitParts,
  earlier: Promise<unknown> | undefined,
): Promise<ProgramRun> {
  const { context, limits, inherited } = parts;
  // If a query is replayed from the run history, no client is waiting for the response.
  const isAsked = event.type === 'query' && cause === 'event';
  if (kind === 'module') return runModuleHandler({ path: command, event, context, limits, isAsked });
  return await runHandlerProgram({
    parts,
    who: `Script '${command}'`,
    failed: `Error invoking script '${command}'`,
    command,
    launch: () => {
      const source = { inherited, self: context.self() };
      return scriptLaunch(command, handlerEnvironment(event, source));
    },
    input: handlerInput(event),
    timeoutMs: limits.timeoutMs,
    termGraceMs: limits.termGraceMs,
    onSlow: () => context.log('WARN', `Script '${command}' slow, execution exceeding 1s`),
    logOutput: ({ output, tookMs }) => {
      context.metrics?.sample(`agent.invoke.${command}`, tookMs);
      context.log('DEBUG', `Event '${event.type}' script output: ${asBuffer(output).toString('utf8')}`);
    },
    answer: async (output) => {
      if (!isAsked) return;
      if (earlier !== undefined) await within(context.clock, EARLIER_WAIT_MS, earlier);
      answerQuery(parts, event, output);
    },
  });
}

function answerQuery({ context }: UnitParts, query: QueryEvent, output: Uint8Array): void {
  try {
    context.respond(query.id, output);
  } catch (error) {
    context.log('WARN', `Failed to respond to query '${describeEvent(query)}': ${messageOf(error)}`);
  }
}
