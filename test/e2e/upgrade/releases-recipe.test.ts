import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { digest } from '../../../src/recipes/record.ts';
import { startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { frozenPath } from '../../support/releases.ts';

const NET = '127.28.68.3';

afterEach(stopAll);

/** Copies a release's load balancer to this test's folder and addresses, so that its files still count as unedited. */
function frozenAdoption(release: string): string {
  const [frozen, folder] = [frozenPath(release, 'adopted'), folderOfTest()];
  const read = (name: string): string => readFileSync(join(frozen, name), 'utf8');
  const moved = (text: string): string =>
    text.replaceAll('/mnt/adopted', folder).replace(/127\.0\.0\.(?=[56])/g, NET);
  const config = read('conf/haproxy.json');
  for (const name of readdirSync(frozen, { recursive: true, encoding: 'utf8' })) {
    const stats = statSync(join(frozen, name));
    if (!stats.isFile()) continue;
    const text = moved(read(name)).replace(digest(config), digest(moved(config)));
    mkdirSync(dirname(join(folder, name)), { recursive: true, mode: 0o700 });
    writeFileSync(join(folder, name), text, { mode: stats.mode & 0o700 });
  }
  return folder;
}

it('a backend that release 0.5.0 adopted keeps its options and its static line when it is rendered and added again', async () => {
  const folder = frozenAdoption('0.5.0');
  const text = (): string => readFileSync(join(folder, 'haproxy.cfg'), 'utf8');
  const expected = text().replace('# END', `server app3 ${NET}7:8080 check inter 3s cookie app3\n    # END`);
  const start = (name: string, host: number, ...flags: string[]) =>
    startReeve({ name, ip: `${NET}${host}`, args: ['-tag=role=web', ...flags] });
  const conf = `-config-dir=${folder}/conf`;

  // The static line points to app2, which must not get a second line.
  await start('app2', 6);
  const agent = await start('app1', 5, conf, `-state-dir=${folder}/state`);
  await waitForMember(agent, 'app2', 'alive');
  await start('app3', 7, `-join=${agent.ip}`);
  await expect.poll(text, { timeout: 60_000 }).toBe(expected);

  expect(await agent.cli(['recipe', 'add', 'haproxy', conf])).toMatchObject({ code: 0 });
  const { renderers } = JSON.parse(readFileSync(join(folder, 'conf/haproxy.json'), 'utf8'));
  expect(renderers.haproxy.vars).toMatchObject({
    adopted: 'app',
    port: '8080',
    server: 'check inter 3s',
    cookie: 'yes',
  });
  expect(renderers.haproxy.vars.others).toContain(`${NET}6:8080`);
  expect(text()).toBe(expected);
});
