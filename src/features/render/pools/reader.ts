import type { Millis } from '../../../base/machine.ts';
import type { HaproxyStates, Pool } from '../../../feature-api/pools.ts';
import { batched } from '../../../system/platform/throttle.ts';
import type { RenderContext } from '../context.ts';
import { readTarget, withTarget } from '../file/target.ts';
import type { RendererSpec } from '../spec.ts';
import { Candidates } from './candidates.ts';
import { readHaproxyStates } from './haproxy-socket.ts';
import { poolsIn } from './parse.ts';

/** All members ask at once in a health survey. They share the reads of the files and the sockets, which have this pause. */
const READ_PAUSE_MS: Millis = 20;
/** An unchanged file is matched with the members again after this time. */
const MAX_PARSE_AGE_MS: Millis = 250;

interface Parsed {
  readonly text: string;
  readonly at: Millis;
  readonly pools: readonly Pool[];
}

/** Returns a function that reads a renderer's pools from its file as it is now. */
export function poolReader(
  context: Pick<RenderContext, 'clock' | 'self' | 'facts'>,
): (spec: RendererSpec) => Promise<readonly Pool[]> {
  const { clock } = context;
  const parsed = new WeakMap<RendererSpec, Parsed>();
  const read = async (spec: RendererSpec): Promise<readonly Pool[]> => {
    const file = await withTarget(spec.target, undefined, readTarget).catch(() => undefined);
    const text = file?.bytes.toString('latin1') ?? '';
    const known = parsed.get(spec);
    if (known?.text === text && clock.now() - known.at < MAX_PARSE_AGE_MS) return known.pools;
    const sockets = new Map<string, () => Promise<HaproxyStates>>();
    const pools = poolsIn({
      spec,
      text,
      candidates: new Candidates(spec, context.self().name, context.facts()),
      readStates: (socket, backend) =>
        sockets.getOrInsertComputed(backend, () =>
          batched(clock, READ_PAUSE_MS, () => readHaproxyStates(socket, backend)),
        )(),
    });
    parsed.set(spec, { text, at: clock.now(), pools });
    return pools;
  };
  const readers = new WeakMap<RendererSpec, () => Promise<readonly Pool[]>>();
  return async (spec) => {
    // Without a reload, nothing suggests that a running program sends requests.
    if (spec.commands.reload === undefined || spec.isProbed === false) return [];
    return readers.getOrInsertComputed(spec, () => batched(clock, READ_PAUSE_MS, () => read(spec)))();
  };
}
