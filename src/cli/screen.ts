import type { Environment } from '../system/programs/run-program.ts';

/** Describes stdout: a terminal, or a file or pipe that a program reads. */
export interface Screen {
  /**
   * True if stdout is a terminal that supports control sequences, so a person is assumed to read the output.
   */
  readonly interactive: boolean;
  /**
   * True if a person reads stderr. If no person reads stderr, Serf-compatible commands print no extra
   * warnings.
   */
  readonly showsErrors: boolean;
  readonly colours: boolean;
  /** The current terminal size, or 80 by 24 if there is no terminal. */
  size(): { readonly columns: number; readonly rows: number };
  /** Calls `listener` after each resize of the terminal, until `signal` aborts. */
  onResize(listener: () => void, signal: AbortSignal): void;
  /** Passes raw, unechoed keystrokes to `listener` until `signal` aborts. Does nothing if stdin is not a terminal. */
  onKeys(listener: (keys: string) => void, signal: AbortSignal): void;
  /** Calls `restore` at process exit, unless `signal` has aborted. `restore` must write synchronously. */
  onExit(restore: () => void, signal: AbortSignal): void;
}

const COLUMNS = 80;
const ROWS = 24;

export interface TerminalStream {
  readonly isTTY?: boolean | undefined;
}

/**
 * True if the output should be coloured. `FORCE_COLOR` takes precedence: 0 or false disables colours, and any
 * other value enables colours even in a pipe. A non-empty `NO_COLOR` disables colours (no-color.org).
 * Otherwise, every terminal except a dumb terminal gets colours.
 */
export function wantsColours(env: Environment, stream: TerminalStream): boolean {
  const forced = env['FORCE_COLOR'];
  if (forced !== undefined) return forced !== '0' && forced !== 'false';
  const refused = env['NO_COLOR'];
  if (refused !== undefined && refused !== '') return false;
  return isInteractive(env, stream);
}

/** True if the stream is a terminal other than a dumb terminal. */
export function isInteractive(env: Environment, stream: TerminalStream): boolean {
  return stream.isTTY === true && env['TERM'] !== 'dumb';
}

export function processScreen(env: Environment): Screen {
  const { stdout } = process;
  return {
    interactive: isInteractive(env, stdout),
    showsErrors: process.stderr.isTTY === true,
    colours: wantsColours(env, stdout),
    size: () => ({ columns: stdout.columns || COLUMNS, rows: stdout.rows || ROWS }),
    onResize: (listener, signal) => {
      stdout.on('resize', listener);
      signal.addEventListener('abort', () => stdout.off('resize', listener), { once: true });
    },
    onKeys: (listener, signal) => {
      // Open stdin lazily: most commands do not read stdin, and opening the stream slows startup.
      const { stdin } = process;
      if (!stdin.isTTY) return;
      const onData = (data: Buffer): void => listener(data.toString('latin1'));
      stdin.setRawMode(true);
      stdin.on('data', onData);
      signal.addEventListener(
        'abort',
        () => {
          stdin.off('data', onData);
          stdin.setRawMode(false);
          stdin.pause();
        },
        { once: true },
      );
    },
    onExit: (restore, signal) => {
      process.once('exit', restore);
      signal.addEventListener('abort', () => process.off('exit', restore), { once: true });
    },
  };
}
