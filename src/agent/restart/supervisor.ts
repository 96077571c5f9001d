// The PID must not change, because a terminal, a service manager or a container watches that PID. After
// `process.execve`, the old agent could not continue if the new one failed. The original process therefore stays as the
// supervisor. It starts every later agent process as its own child, so repeated restarts do not build a chain.
//
// The supervisor keeps running its old code after an upgrade. The messages below must therefore never change.

import type { ChildProcess } from 'node:child_process';
import { constants } from 'node:os';
import { messageOf } from '../../base/errors.ts';
import { signalChild } from '../../system/programs/groups.ts';
import { exitOf, exitText, type ProgramExit } from '../../system/programs/run-program.ts';
import { within } from '../../system/timers.ts';

export type ToSupervisor =
  /** Starts a new agent process to replace the sender. Each of the two processes is then the other's partner. */
  | { readonly type: 'spawn' }
  /** Passes a message to the sender's partner. */
  | { readonly type: 'relay'; readonly message: unknown }
  /** Kills the successor. */
  | { readonly type: 'cancel' }
  /** Makes the successor the current agent. The current agent receives the signals and determines the exit code. */
  | { readonly type: 'promote' };

export type FromSupervisor =
  | { readonly type: 'relay'; readonly message: unknown }
  /** The successor has exited. */
  | { readonly type: 'exited'; readonly text: string }
  | { readonly type: 'signal'; readonly name: NodeJS.Signals };

/** How long an old agent process may take to reply to its client after the current agent has exited. */
const MAX_REPLY_MS = 3_000;
/** Shell convention: a process killed by signal N has exit code 128 + N. */
const SIGNAL_EXIT_BASE = 128;

interface Agent {
  readonly send: (message: FromSupervisor) => void;
  partner?: Agent;
  successor?: Child | undefined;
}

interface Child extends Agent {
  readonly kill: () => void;
  readonly exit: Promise<ProgramExit>;
}

export interface SupervisorParts {
  readonly launch: () => ChildProcess;
  /** Delivers a message to the agent that runs in the supervisor's own process. */
  readonly deliver: (message: FromSupervisor) => void;
  /** Called once, when the first child becomes the current agent. */
  readonly catchSignals: (forward: (name: NodeJS.Signals) => void) => void;
}

export class Supervisor {
  readonly #parts: SupervisorParts;
  readonly #local: Agent;
  readonly #children = new Set<Child>();
  #current: Child | undefined;

  constructor(parts: SupervisorParts) {
    this.#parts = parts;
    this.#local = { send: parts.deliver };
  }

  /** Handles a message from the agent that runs in the supervisor's own process. */
  send(message: ToSupervisor): void {
    this.#handle(this.#local, message);
  }

  /** Waits until the last agent process exits, and returns its exit code. Undefined if no restart has happened. */
  async exitCode(): Promise<number | undefined> {
    for (let current = this.#current; current !== undefined; current = this.#current) {
      const exit = await current.exit;
      if (current !== this.#current) continue;
      current.successor?.kill();
      await within(MAX_REPLY_MS, Promise.all([...this.#children].map((child) => child.exit)));
      if (exit.type === 'signal') return SIGNAL_EXIT_BASE + constants.signals[exit.signal];
      return exit.type === 'code' ? exit.code : 1;
    }
    return undefined;
  }

  #handle(from: Agent, message: ToSupervisor): void {
    if (message.type === 'spawn') this.#spawn(from);
    else if (message.type === 'relay') from.partner?.send(message);
    else if (message.type === 'cancel') {
      from.successor?.kill();
      from.successor = undefined;
    } else if (message.type === 'promote' && from.successor !== undefined) {
      if (this.#current === undefined)
        this.#parts.catchSignals((name) => this.#current?.send({ type: 'signal', name }));
      this.#current = from.successor;
    }
  }

  #spawn(predecessor: Agent): void {
    let started: ChildProcess;
    try {
      started = this.#parts.launch();
    } catch (error) {
      predecessor.send({ type: 'exited', text: messageOf(error) });
      return;
    }
    const child: Child = {
      // If the child has exited, the callback receives and ignores the send error. The exit is reported separately.
      send: (message) => void (started.connected && started.send(message, () => undefined)),
      kill: () => signalChild(started, 'SIGKILL'),
      exit: exitOf(started, messageOf),
      partner: predecessor,
    };
    predecessor.partner = child;
    predecessor.successor = child;
    this.#children.add(child);
    started.on('message', (message) => this.#handle(child, message as ToSupervisor));
    // Wait for `close`, which is emitted after the child's last message. `exit` may be emitted before that message.
    started.once('close', async () => {
      const text = exitText(await child.exit) ?? 'exit status 0';
      this.#children.delete(child);
      if (predecessor.successor === child) predecessor.send({ type: 'exited', text });
    });
  }
}
