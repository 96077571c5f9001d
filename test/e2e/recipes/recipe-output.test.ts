import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { reeveCli, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';

const [ONE, TWO] = ['127.85.7.1', '127.85.7.2'];

afterEach(stopAll);

it('recipe add -now ends with its result, and both it and why explain a static line', async () => {
  const folder = folderOfTest();
  const [conf, hosts, cfg] = [join(folder, 'conf'), join(folder, 'hosts'), join(folder, 'cfg')];
  mkdirSync(conf);
  writeFileSync(hosts, '127.0.0.1\tlocalhost\n');
  writeFileSync(cfg, `backend app\n timeout connect 5s\n server web1 ${ONE}:80\n server web2 ${TWO}:80\n`);
  await startReeve({
    name: 'web1',
    ip: ONE,
    args: [`-config-dir=${conf}`, `-state-dir=${folder}/state`, '-tag=role=web'],
  });
  await startReeve({ name: 'web2', ip: TWO, args: [`-join=${ONE}`] });
  const reeve = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await reeveCli(words);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const add = (...words: string[]) => reeve('recipe', 'add', '-now', `-config-dir=${conf}`, ...words);
  const ending = (text: string) =>
    text
      .trimEnd()
      .split(/The old file is saved.*\n/)[1]
      ?.split('\n');

  expect(ending(await add('hosts', `-target=${hosts}`))).toEqual([
    `${hosts} is up to date (2 members). Edits between the markers are overwritten.`,
  ]);
  expect(JSON.parse(await add('hosts', `-target=${hosts}`, '-json'))).toMatchObject({ changed: false });
  expect(await add('hosts', `-target=${hosts}`, '-dry-run')).not.toMatch(/Ran:|is up to date \(/);
  const options = ['backend=app', 'check=true', 'reload=true'].map((one) => `-set=${one}`);
  expect(ending(await add('haproxy', `-target=${cfg}`, ...options))).toEqual([
    "reeve manages only the server lines of 'backend app' (default port 80):",
    `  adopts 'server web1 ${ONE}:80' as web1`,
    `  keeps 'server web2 ${TWO}:80' as a static line: web2 lacks the tag role=web`,
    "To retry failed connections elsewhere, add 'retries 3' and 'option redispatch 1' to the backend.",
    'If configuration management writes this file, add both markers to its template.',
    `${cfg} is up to date (1 member).`,
  ]);

  await reeve('tags', `-rpc-addr=${TWO}:7373`, '-set=role=web');
  await expect
    .poll(() => reeve('why', `-rpc-addr=${ONE}:7373`, 'web2'), { timeout: 20_000 })
    .toContain(`reeve does not manage the line for ${TWO}:80`);
});
