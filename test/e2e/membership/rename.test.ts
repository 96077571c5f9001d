import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { issueToken } from '../../../src/setup/join/token.ts';
import { type Daemon, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const health = async (agent: Daemon): Promise<string> => (await agent.cli(['health'])).stdout;

/** Starts `db`, and a member that lists the cluster with a renderer and a state handler and is then renamed. */
async function renamed(net: number) {
  const folder = folderOfTest();
  const [list, input, template] = [join(folder, 'list'), join(folder, 'input'), join(folder, 'template')];
  const config = join(folder, 'config.json');
  const encrypt_key = Buffer.alloc(32, net).toString('base64');
  writeFileSync(template, '{% for m in members %}{{ m.name }} {% endfor %}');
  const renderers = { list: { template, target: list } };
  const handlers = { input: { kind: 'state', command: ['sh', '-c', `cat > ${input}`] } };
  writeFileSync(config, JSON.stringify({ encrypt_key, renderers, handlers }), { mode: 0o600 });
  const db = await startReeve({ name: 'db', ip: `127.138.${net}.1`, args: [`-encrypt=${encrypt_key}`] });
  const start = (name: string, ...more: string[]) =>
    startReeve({
      name,
      ip: `127.138.${net}.2`,
      args: [`-state-dir=${join(folder, 'state')}`, `-config-file=${config}`, ...more],
    });
  const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');
  const lists = (...names: string[]) =>
    until(`the lists to have ${names.join()}`, () =>
      [read(list), read(input)].every((text) =>
        ['db', 'web', 'shop'].every(
          (name) => new RegExp(`\\b${name}\\b`).test(text) === names.includes(name),
        ),
      ),
    );
  const web = await start('web', `-join=${db.ip}`);
  await lists('db', 'web');
  await web.stop();
  const shop = await start('shop');
  await until('the holds', async () => (await health(shop)).match(/held: .*new name/g)?.length === 2);
  await lists('db', 'web');
  return { db, shop, start, lists, read: () => read(list) };
}

it('keeps the files of a renamed host, also after a force-leave, a token and a restart, until it joins', async () => {
  const { db, shop, start, read } = await renamed(201);
  await shop.cli(['force-leave', 'web']);
  expect((await shop.cli(['token'])).code).toBe(0);
  await shop.stop();
  const again = await start('shop');
  await until('the hold', async () => /renderer 'list' is held.*reeve init/s.test(await health(again)));
  expect(read()).toBe('db web ');
  await again.cli(['join', db.ip]);
  await until('the render', () => read() === 'db shop ');
  await until('good health', async () => (await health(again)).startsWith('OK'));
});

it('ends the hold on the request that init sends', async () => {
  const { shop, lists } = await renamed(202);
  const client = await RpcClient.connect({ address: { host: shop.ip, port: 7373 } });
  await issueToken(client).finally(() => client.close());
  await lists('shop');
});

it('ends the hold at the start after a leave', async () => {
  const { shop, start, lists, read } = await renamed(203);
  await shop.cli(['leave']);
  await shop.gone;
  expect(read()).toBe('db web ');
  await start('shop');
  await lists('shop');
});

it('warns of a new name on disk until the old name or a join address is configured', async () => {
  const folder = folderOfTest();
  const file = join(folder, 'conf', 'name.json');
  mkdirSync(join(folder, 'conf'));
  const configure = (values: object): void => writeFileSync(file, JSON.stringify(values));
  const db = await startReeve({ name: 'db', ip: '127.138.204.1' });
  const args = [`-state-dir=${join(folder, 'state')}`, `-config-dir=${join(folder, 'conf')}`, '-node='];
  const web = await startReeve({ name: hostname(), ip: '127.138.204.2', args });
  await web.cli(['join', db.ip]);
  const warns = (isExpected: boolean) =>
    until('health', async () => (await health(web)).includes('stay alone') === isExpected);
  configure({ node_name: 'shop' });
  await warns(true);
  configure({ node_name: 'shop', retry_join: [db.ip] });
  await warns(false);
  rmSync(file);
  configure({ node_name: hostname() });
  await web.cli(['reload']);
  expect(await health(web)).toMatch(/^OK/);
});
