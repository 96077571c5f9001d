import { CodedError } from '../../base/errors.ts';
import { collectAll } from '../../system/idle-gc.ts';
import { startTimeout } from '../../system/timers.ts';
import { FORWARDED_SIGNALS } from '../signals.ts';
import { probeStateDirectory } from '../state/directory.ts';
import { launcher, RESTART_VARIABLE } from './launch.ts';
import { connectToRelay, type Partner, type SocketPartner } from './socket-partner.ts';
import { type FromSupervisor, Supervisor, type ToSupervisor } from './supervisor.ts';

export type { Partner };

/** By then, the stopped agent's last timers and connections have ended. */
const COLLECT_AFTER_MS = 10_000;

export interface Successor extends Partner {
  /**
   * Makes the successor the current agent. From then on, the successor receives the signals that are sent to the
   * original PID.
   */
  promote(): void;
  /** Kills the successor. */
  cancel(): void;
}

/** The interface through which an agent reaches the other processes of a restart. Tests replace it with a fake. */
export interface RestartProcesses {
  /** The connection to the old process that this process replaces. Undefined after an ordinary start. */
  readonly predecessor: Partner | undefined;
  spawn(): Successor;
  /** Connects to the relay of `reeve restart -service`, which takes the place of the new process. */
  connectToRelay?(): Promise<SocketPartner | undefined>;
  /** Resolves when the state directory is responsive enough for a new process to start. Never rejects. */
  probeDisk?(stateDir: string): Promise<void>;
}

/** Connects this process to the supervisor. In the original process, the supervisor is an object in the same process. */
export class AgentProcesses implements RestartProcesses {
  predecessor: Partner | undefined;
  /** Receives the signals that the supervisor forwards. */
  onSignal: (name: NodeJS.Signals) => void = () => undefined;
  readonly #supervisor: Supervisor | undefined;
  #inbox = new Inbox();
  #probe: Promise<void> | undefined;

  constructor(isSingleExecutable: boolean) {
    const isSuccessor = process.env[RESTART_VARIABLE] !== undefined && process.send !== undefined;
    delete process.env[RESTART_VARIABLE];
    if (isSuccessor) {
      this.predecessor = this.#partner();
      process.on('message', (message) => this.#deliver(message as FromSupervisor));
      // The supervisor cannot forward SIGKILL, but the channel closes when the supervisor is killed.
      process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));
      return;
    }
    this.#supervisor = new Supervisor({
      launch: launcher(isSingleExecutable),
      deliver: (message) => this.#deliver(message),
      catchSignals(forward) {
        for (const name of FORWARDED_SIGNALS) process.on(name, () => forward(name));
      },
    });
  }

  /** Makes the relay the predecessor if `reeve restart -service` has started this process. */
  async findRelay(): Promise<void> {
    this.predecessor ??= await connectToRelay('new');
  }

  connectToRelay(): Promise<SocketPartner | undefined> {
    return connectToRelay('old');
  }

  spawn(): Successor {
    this.#inbox = new Inbox();
    const partner = this.#partner();
    this.#send({ type: 'spawn' });
    return {
      ...partner,
      promote: () => this.#send({ type: 'promote' }),
      cancel: () => this.#send({ type: 'cancel' }),
    };
  }

  probeDisk(stateDir: string): Promise<void> {
    // Repeated restarts share a stalled probe, because each probe occupies a thread.
    this.#probe ??= probeStateDirectory(stateDir).finally(() => {
      this.#probe = undefined;
    });
    return this.#probe;
  }

  /** Returns the exit code of this process. After a restart, the original process waits until the last agent exits. */
  async exitCode(own: number): Promise<number> {
    // A supervisor allocates nothing, so V8 would never collect the stopped agent.
    startTimeout(collectAll, COLLECT_AFTER_MS, false);
    return (await this.#supervisor?.exitCode()) ?? own;
  }

  #partner(): Partner {
    const inbox = this.#inbox;
    return { send: (message) => this.#send({ type: 'relay', message }), receive: () => inbox.take() };
  }

  #send(message: ToSupervisor): void {
    if (this.#supervisor !== undefined) this.#supervisor.send(message);
    // A send fails only if the supervisor is gone. The `disconnect` listener handles that case.
    else process.send?.(message, undefined, undefined, () => undefined);
  }

  #deliver(message: FromSupervisor): void {
    if (message.type === 'signal') this.onSignal(message.name);
    else this.#inbox.put(message);
  }
}

/** Queues the messages from the other process. The two processes take turns, so at most two messages are queued. */
class Inbox {
  readonly #messages: Exclude<FromSupervisor, { type: 'signal' }>[] = [];
  #wake: () => void = () => undefined;

  put(message: Exclude<FromSupervisor, { type: 'signal' }>): void {
    this.#messages.push(message);
    this.#wake();
  }

  async take(): Promise<unknown> {
    for (;;) {
      const [first] = this.#messages;
      if (first?.type === 'exited') throw new CodedError('ERR_RESTART', `it exited (${first.text})`);
      if (this.#messages.shift() !== undefined) return first?.message;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}
