import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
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
});
