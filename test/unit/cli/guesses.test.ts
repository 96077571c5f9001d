import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { manualPages } from '../../../scripts/package/man.ts';
import { COMMANDS } from '../../../src/cli/commands/index.ts';
import { folderOfTest } from '../../support/folder.ts';
import { run } from './fake-context.ts';

it.each([
  ['start', 127, "'reeve run'"],
  ['job stop', 127, "'reeve job cancel'"],
  ['run --name a', 1, 'did you mean -node?'],
  ['run --port 1', 1, 'did you mean -bind?'],
  ['run --handler=x', 1, 'did you mean -event-handler?'],
  ['services list', 1, "did you mean 'reeve services'?"],
  ['--json members', 127, 'reeve members --json'],
  ['-encrypt=secret run', 127, 'reeve run -encrypt=KEY'],
  ['-rpc-auth secret job list', 127, 'reeve job list -rpc-auth KEY'],
  ['job -node a run x', 127, 'reeve job run -node a x'],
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
