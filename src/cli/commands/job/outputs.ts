// Fetches the output of many targets with bounded memory.

import { createHash } from 'node:crypto';
import type { TargetRecord } from '../../../api/jobs.ts';
import { NO_BYTES } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/errors.ts';
import { groupBy } from '../../../base/group.ts';
import type { AgentLink } from './agent-link.ts';

const MAX_PARALLEL_FETCHES = 4;
/**
 * If several targets have the same output, the output is requested from at most this many of those targets.
 * If all of those requests fail, the output counts as unavailable.
 */
const MAX_SOURCES = 3;
/** The maximum size of the output cache. The cache avoids a second fetch if a later target has the same output. */
const MAX_KEPT_BYTES = 32 << 20;

export type JobOutput = { readonly bytes: Uint8Array } | { readonly error: string };

export const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

export const hasOutput = ({ outputBytes = 0 }: TargetRecord): boolean => outputBytes > 0;

/** Targets with the same key have identical output. A job that is still running has no digest yet. */
export const outputKey = ({ outputDigest, node }: TargetRecord): string => outputDigest ?? `node ${node}`;

/**
 * Yields each of the `wanted` targets with its output, in order. Identical output is fetched once, from any of the targets
 * in `all` that has the output.
 */
export async function* withOutputs(
  link: AgentLink,
  id: string,
  wanted: readonly TargetRecord[],
  all: readonly TargetRecord[],
): AsyncGenerator<readonly [TargetRecord, JobOutput]> {
  const sources = groupBy(all, outputKey);
  const lastUse = new Map(wanted.map((target, at) => [outputKey(target), at]));
  const siblings = Array.from({ length: MAX_PARALLEL_FETCHES - 1 }, () => link.sibling());
  const kept = new Map<string, Promise<JobOutput>>();
  let keptBytes = 0;
  const start = (target: TargetRecord, at: number): Promise<JobOutput> => {
    // A target that has not accepted the job has no output, and may be unreachable.
    const isEmpty = target.outputDigest === undefined ? target.state !== 'running' : !hasOutput(target);
    if (isEmpty) return Promise.resolve({ bytes: NO_BYTES });
    const key = outputKey(target);
    const size = target.outputBytes ?? 0;
    // After Ctrl-C has closed the main link, the remaining requests must fail instead of using another connection.
    const lane = link.isClosed ? link : (siblings[(at % MAX_PARALLEL_FETCHES) - 1] ?? link);
    const output = kept.get(key) ?? fetchOutput(lane, id, sources.get(key) ?? [target]);
    if (kept.delete(key)) keptBytes -= size;
    if (lastUse.get(key) !== at && keptBytes + size <= MAX_KEPT_BYTES) {
      kept.set(key, output);
      keptBytes += size;
    }
    return output;
  };
  try {
    const ahead = wanted.slice(0, MAX_PARALLEL_FETCHES).map(start);
    for (const [at, target] of wanted.entries()) {
      const output = await (ahead.shift() as Promise<JobOutput>);
      const next = wanted[at + MAX_PARALLEL_FETCHES];
      if (next !== undefined) ahead.push(start(next, at + MAX_PARALLEL_FETCHES));
      yield [target, output];
    }
  } finally {
    await Promise.all(siblings.map((sibling) => sibling.close()));
  }
}

/**
 * Fetches the output from the first source that can send that output. The digest is verified, so that one
 * target cannot forge the output that is shown for other targets.
 */
async function fetchOutput(
  link: AgentLink,
  id: string,
  sources: readonly TargetRecord[],
): Promise<JobOutput> {
  let error = '';
  for (const { node, outputDigest } of sources.slice(0, MAX_SOURCES)) {
    try {
      const { output } = await link.retrying((client) => client.call('job-output', { id, node }));
      const bytes = Buffer.from(output, 'base64');
      if (outputDigest === undefined || sha256(bytes) === outputDigest) return { bytes };
      error = `the output that ${node} sent does not match the digest that it reported earlier`;
    } catch (cause) {
      error = messageOf(cause);
    }
  }
  return { error };
}
