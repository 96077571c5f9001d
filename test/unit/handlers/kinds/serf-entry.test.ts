import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { stdoutFile } from '../../../../src/handlers/config/serf-entry.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { startAgent } from '../lone-agent.ts';

it.each([
  [['true', ':'], undefined, true],
  [['true', ':'], false, false],
  [['true', ':'], true, false],
  [['true'], undefined, false],
])('explains the order of %j with serial_event_handlers %s: %s', async (entries, isSerial, explains) => {
  const { reeve, log, file } = await startAgent({ event_handlers: entries, serial_event_handlers: isSerial });
  const outputs = [log(), await reeve(`config check ${file}`), await reeve('reload'), await reeve('health')];
  const mentions = outputs.map((output) => JSON.stringify(output).includes('serial_event_handlers'));
  expect(mentions).toEqual([explains, explains, false, false]);
});

it('applies serial_event_handlers at the start and at a reload', async () => {
  const go = `${folderOfTest()}/go`;
  const event_handlers = [`until [ -e ${go} ]; do sleep 0.02; done`, `touch ${go}`];
  const { reeve, json, reaches, configure } = await startAgent({
    event_handlers,
    serial_event_handlers: true,
  });
  await reaches({ running: 1 });
  await reeve('reload');
  expect((await json('handlers')).handlers[1]).toMatchObject({ state: 'waiting', runs: 0 });
  configure({ event_handlers });
  await reeve('reload');
  await reaches({ runs: 1 });
});

it('names the sync that writes the new output file of an entry that takes joins', async () => {
  const folder = folderOfTest();
  const config = (file: string) => ({
    event_handlers: [`cat >${folder}/${file}`, `user=date >${folder}/u${file}`],
  });
  const { reeve, reaches, configure } = await startAgent(config('old'));
  await reaches({ runs: 1 });
  configure(config('new'));
  const commands = [...(await reeve('reload')).stdout.matchAll(/'reeve (handlers sync [^']+)'/g)];
  expect(commands).toHaveLength(1);
  await reeve(commands[0][1]);
  expect(existsSync(`${folder}/new`)).toBe(true);
  expect((await reeve('reload')).stdout).not.toContain('sync');
});

it.each([
  ['x', undefined],
  ['x >a', 'a'],
  ['x >> "a b" 2>&1 ', 'a b'],
  ['x 1>a 2>b', 'a'],
  ['x &>a', 'a'],
  ['x 2>b', undefined],
  ['x >&2', undefined],
  ['x >/dev/null', undefined],
  ['x >/dev/shm/a', '/dev/shm/a'],
])('finds the stdout file of %j', (command, file) => {
  expect(stdoutFile(command)).toBe(file);
});
