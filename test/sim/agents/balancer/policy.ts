import recipe from '../../../../handlers-examples/haproxy/recipe.json' with { type: 'json' };
import type { Millis } from '../../../../src/base/machine.ts';
import type { Random } from '../../../../src/base/random.ts';
import { pick } from '../stage.ts';

export const SERVICE = 'shop';
export const REMOVED_WINDOW_MS: Millis = 20_000;
export const QUORUM_WINDOW_MS: Millis = 45_000;
export const MAX_SCRIPT_MS: Millis = 300;
/** The recipe's `wait.max`, `splay` and `reload_interval`, a script that is still running, and the drift of the clock. */
export const MAX_DELAY_MS: Millis = (10_000 + 2_000 + 1_000 + MAX_SCRIPT_MS) * 1.02;

export type Policy = ReturnType<typeof somePolicy>;

/** Returns the rules of the `haproxy` recipe with shorter windows. Some seeds omit guards, so that each is tested alone. */
export function somePolicy(random: Random) {
  const { members, guards, wait, splay } = recipe.renderer;
  const omitted = pick(random, [
    {},
    {},
    { max_removed: undefined, require_quorum: undefined },
    { max_removed: undefined, hold_when_isolated: false },
    { require_quorum: undefined, hold_when_isolated: false },
  ]);
  return {
    members: { ...members, service: 'in', provides: pick(random, [undefined, SERVICE]) },
    guards: {
      ...guards,
      max_removed: '50%',
      max_removed_window: `${REMOVED_WINDOW_MS}ms`,
      quorum_window: `${QUORUM_WINDOW_MS}ms`,
      ...omitted,
    },
    wait,
    splay,
  };
}
