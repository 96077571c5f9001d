/** The errors that must not end the process, each with the function that reports it instead. */
const tolerated = new WeakMap<Error, () => void>();

/** Node.js calls this before it looks for a handler, so every other uncaught error still ends the process as usual. */
function onUncaught(error: Error): void {
  const report = tolerated.get(error);
  if (report !== undefined) process.once('uncaughtException', report);
}

/** If nothing catches this error or its rejected promise, calls `report` and keeps the process running. */
export function tolerate(error: Error, report: () => void): void {
  tolerated.set(error, report);
  process.off('uncaughtExceptionMonitor', onUncaught).on('uncaughtExceptionMonitor', onUncaught);
}
