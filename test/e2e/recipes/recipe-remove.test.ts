import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { reeveCli, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

it('names a stopped member that the file lacks, but not one that has left', needs('/proc'), async () => {
  const folder = folderOfTest();
  const [target, directory] = [join(folder, 'hosts'), `-config-dir=${join(folder, 'conf')}`];
  writeFileSync(target, '');
  await reeveCli(['recipe', 'add', 'hosts', directory, `-target=${target}`, '-systemd=false']);
  const start = (name: string, last: number, ...args: string[]) =>
    startReeve({ name, ip: `127.138.205.${last}`, args: [`-state-dir=${join(folder, name)}`, ...args] });
  const hub = await start('hub', 1, directory);
  const [stops, leaves] = await Promise.all([
    start('stops', 2, `-join=${hub.ip}`),
    start('leaves', 3, `-join=${hub.ip}`),
  ]);
  const lists = (name: string): boolean => readFileSync(target, 'utf8').includes(name);
  await until('both names', () => lists('stops') && lists('leaves'));
  await Promise.all([stops.stop(), leaves.cli(['leave'])]);
  await until('the removal', () => !lists('leaves'));

  const remove = async (flag: string) =>
    (await reeveCli(['recipe', 'remove', 'hosts', directory, flag])).stderr;
  expect(await remove('-dry-run')).toBe('');
  // The agent has not loaded this recipe, so its list stays empty.
  const other = join(folder, 'other');
  writeFileSync(other, '# BEGIN reeve other\n# END reeve other\n');
  await reeveCli(['recipe', 'add', 'hosts', '-name=other', directory, `-target=${other}`, '-systemd=false']);
  const warning = async () => (await reeveCli(['recipe', 'remove', 'other', directory, '-dry-run'])).stderr;
  await until('the warning', async () => (await warning()) !== '');
  expect(await warning()).toMatch(/^Warning: .* no line in .*:\n +stops \(127\.138\.205\.2\)\n$/);
  expect(await remove('-clean')).toBe('');
});
