import { print } from '../isolated.ts';
import { entriesOf, type Log } from './log.ts';

function counted(names: readonly string[]): string {
  const counts = [...new Set(names)]
    .sort()
    .map((name) => `${name} ${names.filter((other) => other === name).length}`);
  return counts.join(', ');
}

/** Prints how much happened, because a run in which nothing worked proves nothing. */
export function printSummary(log: Log): void {
  const writes = new Map(entriesOf(log, 'write').map(({ id, key }) => [id, key]));
  const kindOf = (key = ''): string =>
    key.endsWith('/web') ? 'reload' : key.endsWith('/api') ? 'registration' : 'setting';
  const commands = entriesOf(log, 'run', 'cancelled', 'resume', 'retry').map(({ type }) => type);
  const draining = new Set(entriesOf(log, 'run').flatMap(({ run, drains }) => (drains ? [run] : [])));
  const scripts = entriesOf(log, 'script').map(({ run }) =>
    draining.has(run) ? 'draining job' : 'plain job',
  );
  print(`Faults: ${counted(entriesOf(log, 'fault').map(({ fault }) => fault))}`);
  print(
    `Commands: ${counted([...commands, ...entriesOf(log, 'written').map(({ id }) => kindOf(writes.get(id)))])}`,
  );
  print(`Observed: ${counted([...scripts, ...entriesOf(log, 'acquired', 'view').map(({ type }) => type)])}`);
}
