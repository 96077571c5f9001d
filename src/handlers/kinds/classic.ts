import { type ClusterEvent, describeEvent } from '../../events/event.ts';
import { type ProgramWork, programVariables, runNamedProgram } from '../../system/scripts/program.ts';
import type { NamedHandlerSpec } from '../config/named-handler.ts';
import type { HandlerParts } from '../handler.ts';
import { eventVariables } from '../input/environment.ts';
import { handlerInput } from '../input/stdin.ts';
import { answering } from '../queries/response.ts';
import type { EventWork } from './per-event-queue.ts';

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

export function workOf(event: ClusterEvent, parts: HandlerParts): ProgramWork {
  const about = new Map(eventVariables(event));
  return {
    input: handlerInput(event),
    about,
    subject: describeEvent(event),
    keepBytes: keptBytes(event, parts),
  };
}

/** Output that is cut to the size limit is still too large as a response, so it is sent whole or not at all. */
export function keptBytes({ type }: ClusterEvent, { limits }: HandlerParts): number | undefined {
  return type === 'query' ? limits.responseBytes : undefined;
}
