import type { Platform } from '../runtime/platform.ts';
import type { AgentConfig } from './config/config.ts';

/** State that lasts from the beginning of startup until the agent exits. */
export interface Lifecycle {
  readonly platform: Platform;
  config: AgentConfig;
  /** The configuration keys that changed since startup and take effect only after a restart. */
  needsRestart: readonly string[];
  /** True once the agent has begun to hand over to a new process. */
  isRestarting: boolean;
  readonly ended: Promise<number>;
  readonly end: (code: number) => void;
  /** Run when a signal or `leave` stops the agent, but not after a failure, from which the service manager restarts it. */
  readonly onRequestedStop: (() => void)[];
  /** Cleanup functions, registered in startup order and run in reverse. */
  readonly cleanups: (() => Promise<void> | void)[];
}

export function beginLifecycle(platform: Platform, config: AgentConfig): Lifecycle {
  const { promise: ended, resolve: end } = Promise.withResolvers<number>();
  return {
    platform,
    config,
    needsRestart: [],
    isRestarting: false,
    ended,
    end,
    onRequestedStop: [],
    cleanups: [],
  };
}

export async function cleanUp({ cleanups }: Lifecycle): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}
