import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { scratch } from '../../../recipes/samples.ts';
import { run } from '../../fake-context.ts';

const files = scratch();
const add = (...words: readonly string[]) =>
  run(['recipe', 'add', 'redis', `-config-dir=${files.path('conf')}`, '-systemd=false', ...words]);
const check = () => run(['config', 'check', files.path('conf')]);
const installed = (name: string): unknown =>
  JSON.parse(readFileSync(files.path(`conf/${name}.json`), 'utf8'));

/** Writes an installation with the configuration that the old recipe produced, and a duty of the user's own. */
function installOldRecipe(name: string): void {
  const base = files.path(`conf/${name}`);
  const renderer = {
    template: `${base}.liquid`,
    target: files.path('reeve.conf'),
    fields: { addr: 'ip', 'tags.duty.redis': '/[1-9][0-9]{0,14}/' },
    reload: [`${base}.sh`, '{target}', '6380', ''],
  };
  const texts = {
    liquid: '\n',
    sh: '#!/bin/sh\n',
    json: JSON.stringify({ renderers: { [name]: renderer } }),
  };
  const hashes = Object.entries(texts).map(([extension, text]) => {
    files.put(`conf/${name}.${extension}`, text);
    return [`${base}.${extension}`, createHash('sha256').update(text).digest('hex')];
  });
  const set = { port: '6380', target: renderer.target };
  files.put(
    `conf/${name}.recipe`,
    JSON.stringify({ recipe: 'redis', set, files: Object.fromEntries(hashes) }),
  );
  files.put('conf/site.json', JSON.stringify({ duties: { redis: { grace: '3s' } } }));
}

describe('the redis recipe', () => {
  it('installs its own duty and checks under the name in the option duty', async () => {
    expect((await add('-set=duty=cache', '-set=voters=a,b,c')).code).toBe(0);
    expect(installed('redis')).toMatchObject({
      recipe_duties: { cache: { voters: ['a', 'b', 'c'], checks: ['cache-server'] } },
      checks: { 'cache-server': {}, 'cache-replication': {} },
      renderers: { redis: { vars: { owner_tag: 'duty.cache' } } },
    });
    expect(await check()).toMatchObject({ code: 0, stderr: expect.not.stringContaining('old version') });
  });

  it('refuses a second installation that would share the duty of the first', async () => {
    await add();
    const second = ['-name=other', `-target=${files.path('other.conf')}`];
    expect((await add(...second)).stderr).toContain('already has recipe_duties.redis');
    expect((await add(...second, '-set=duty=other')).code).toBe(0);
  });

  it.each(['redis', 'cache'])(
    'warns about an old installation named %s until it is updated',
    async (name) => {
      installOldRecipe(name);
      const before = await check();
      expect(before.code).toBe(0);
      const command = /update it with 'reeve ([^']+)'/.exec(before.stderr)?.[1] ?? '';
      expect((await run(command.split(' '))).code).toBe(0);
      expect(installed(name)).toMatchObject({
        recipe_duties: { redis: { command: expect.arrayContaining(['6380', files.path('reeve.conf')]) } },
      });
      expect(await check()).toMatchObject({ code: 0, stderr: expect.not.stringContaining('old version') });
    },
  );

  it('warns about an installation of 1.1.0, which needs a manual include, until it is updated', async () => {
    await add('-name=cache', '-set=duty=cache');
    const current = readFileSync(files.path('conf/cache.json'), 'utf8');
    files.put('conf/cache.json', current.replace(/,\s*"revision": "2"/, ''));
    const { stderr } = await check();
    expect(stderr).toContain("unless redis.conf ends with 'include /etc/redis/reeve.conf'");
    const command = /update it with 'reeve ([^']+)'/.exec(stderr)?.[1] ?? '';
    expect((await run([...command.split(' '), '-force', '-systemd=false'])).code).toBe(0);
    expect((await check()).stderr).not.toContain('old version');
  });
});

describe('removing the redis recipe', () => {
  const script = readFileSync('handlers-examples/redis/redis.sh', 'utf8');
  const comment = /^INCLUDE_COMMENT="(.*)"$/m.exec(script)?.[1];
  const remove = (...words: readonly string[]) =>
    run(['recipe', 'remove', 'redis', `-config-dir=${files.path('conf')}`, ...words]);
  const redisConf = () => readFileSync(files.path('redis.conf'), 'utf8');

  /** Installs the recipe as if its script had changed redis.conf. Returns the lines that the script adds. */
  async function installWithInclude(): Promise<string> {
    const target = files.path('reeve.conf');
    await add(`-target=${target}`);
    symlinkSync(files.path('redis.conf'), `${target}.included-by`);
    return `${comment}\ninclude "${target}"\n`;
  }

  it("takes out the script's includes and a rewritten detached state, and keeps every other line", async () => {
    const added = await installWithInclude();
    const text = `port 6379\ninclude site.conf\n${added}replicaof 127.0.0.1 0\nsave ""\n${added}`;
    files.put('redis.conf', text);
    expect((await remove('-dry-run')).stdout).toContain('Would remove the include');
    expect(redisConf()).toBe(text);
    expect(await remove()).toMatchObject({ code: 0, stdout: expect.stringContaining('Removed the include') });
    expect(redisConf()).toBe('port 6379\ninclude site.conf\nsave ""\n');
    expect(existsSync(files.path('reeve.conf.included-by'))).toBe(false);
  });

  it("takes out a primary that CONFIG REWRITE has appended, but not the operator's own", async () => {
    const added = await installWithInclude();
    const own = 'replicaof db1 6379\n';
    const heading = '# Generated by CONFIG REWRITE\n';
    files.put('redis.conf', `${own}${added}${heading}replicaof 10.0.0.2 6379\nsave ""\n${added}`);
    await remove();
    expect(redisConf()).toBe(`${own}${heading}save ""\n`);
  });

  it('keeps an include that the operator has written', async () => {
    await installWithInclude();
    const text = `include "${files.path('reeve.conf')}"\n`;
    files.put('redis.conf', text);
    expect(await remove()).toMatchObject({
      code: 0,
      stdout: expect.not.stringContaining('Removed the include'),
    });
    expect(redisConf()).toBe(text);
  });

  it('fails and names the line if redis.conf cannot be changed', async () => {
    await installWithInclude();
    mkdirSync(files.path('redis.conf'));
    expect(await remove()).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("Delete the line 'include"),
    });
  });
});
