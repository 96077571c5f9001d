import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { manualPages } from '../../../scripts/package/man.ts';
import { COMMANDS } from '../../../src/cli/commands/index.ts';
import { folderOfTest } from '../../support/folder.ts';
import { run } from './fake-context.ts';

vi.mock('node:dns/promises', () => ({ lookup: () => Promise.reject(new Error('ENOTFOUND')) }));

// The guesses differ on a machine that has the service.
vi.mock('../../../src/system/systemd/installed-unit.ts');

it.each([
  ['join reeve1-db', 1, 'not a valid join token, and no such host'],
  ['start', 127, "'reeve run'"],
  ['log', 127, "'reeve monitor'? For past events, run 'reeve history'"],
  ['events', 127, "'reeve event'? For past events, run 'reeve history'"],
  ['force-leave a b', 1, 'takes one name'],
  ['job stop', 127, "'reeve job cancel'"],
  ['run --name a', 1, 'did you mean -node?'],
  ['run --port 1', 1, 'did you mean -bind?'],
  ['run --handler=x', 1, 'did you mean -event-handler?'],
  ['services list', 1, "did you mean 'reeve services'?"],
  ['--json members', 127, 'reeve members --json'],
  ['-encrypt=secret run', 127, 'reeve run -encrypt=KEY'],
  ['-rpc-auth secret job list', 127, 'reeve job list -rpc-auth KEY'],
  ['job -node a run x', 127, 'reeve job run -node a x'],
  ['describe a', 127, "'reeve why'"],
  ['get nodes', 127, "'reeve members'"],
  ['get color', 127, "'reeve setting'"],
  ['cordon a', 127, "'reeve maint on -node=NAME'"],
  ['stop a', 127, "run 'reeve leave' on that host"],
  ['restart a', 1, "run 'reeve restart' on that host"],
  ['tags -node a -set b=c', 1, "run 'reeve tags' on that host"],
  ['status a', 1, "'reeve why NAME'"],
  ['members -o json', 1, 'did you mean -format?'],
  ['maint -disable', 1, "'reeve maint off [-node=NAME]'"],
  ['event -node a deploy', 1, "'reeve query -strict -node=MEMBER"],
  ['event -tag a=b deploy', 1, "'reeve query -strict -tag=KEY=VALUE"],
  ['query q -node a', 1, 'go before the name'],
])('%s exits %i and suggests %s', async (line, code, hint) => {
  const outcome = await run(line.split(' '), { client: { call: async () => ({ services: [] }) as never } });
  expect(outcome).toMatchObject({ code, stderr: expect.stringContaining(hint) });
});

it('suggests the configuration keys for name, join and bind_addr', async () => {
  const file = join(folderOfTest(), 'a.json');
  writeFileSync(file, '{ "name": "a", "join": [], "bind_addr": "" }');
  const { stdout, stderr } = await run(['config', 'check', file]);
  for (const key of ['node_name', 'retry_join', 'bind'])
    expect(stdout + stderr).toContain(`did you mean '${key}'?`);
});

it('has no Markdown links in help or man pages', async () => {
  for (const name of Object.keys(COMMANDS))
    expect((await run(['help', ...name.split(' ')])).stdout, name).not.toContain('](');
  for (const [name, page] of await manualPages('1', '')) expect(page, name).not.toContain('](');
});
