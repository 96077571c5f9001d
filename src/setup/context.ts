import type { Readable } from 'node:stream';
import type { AgentClient } from '../servers/rpc/client/client.ts';
import type { Environment } from '../system/programs/programs.ts';

/** What the set-up needs from the command that runs it. */
export interface SetupContext {
  readonly program: string;
  readonly env: Environment;
  readonly out: { line(text: string): void; error(text: string): void };
  stdin(): Readable & { readonly isTTY?: boolean };
  connect(flags: Pick<SetupFlags, 'rpc-addr' | 'rpc-auth'>): Promise<AgentClient>;
  /** Parses the words after `run` in an agent's command line. */
  parseAgentFlags(words: readonly string[]): Promise<readonly GivenFlag[]>;
}

/** The values of the flags that `init` and `join` share. */
export type SetupFlags = Readonly<
  Record<'iface' | 'advertise' | 'config-dir' | 'rpc-addr' | 'rpc-auth', string> & { tag: readonly string[] }
>;

/** One flag as it was typed, without its dashes. */
export interface GivenFlag {
  readonly name: string;
  readonly value: string;
}
