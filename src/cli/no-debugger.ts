import { startTimer } from '../system/timers.ts';

/** When the debugger is closed again. Node.js opens it from another thread, which may be late on a busy host. */
const CLOSE_AFTER_MS = [0, 100, 1_000];

/**
 * Keeps SIGUSR1 from opening Node's debugger, which lets any local user run code in this process. The signal prints the
 * agent's counters, and also reaches other reeve commands if it is sent by name. Call this before anything else.
 */
export function disableDebuggerSignal(): void {
  if (process.listenerCount('SIGUSR1') > 0) return;
  // The listener is never removed, because the signal would then terminate the process.
  process.on('SIGUSR1', () => undefined);
  if ([...process.execArgv, process.env['NODE_OPTIONS']].join(' ').includes('--inspect')) return;
  // A signal that arrived while Node.js was starting has opened the debugger. `_debugEnd` does what `inspector.close()`
  // does, without the time to load that module.
  const close = (): void => (process as { _debugEnd?: () => void })._debugEnd?.();
  close();
  for (const ms of CLOSE_AFTER_MS) startTimer(close, ms).unref();
}
