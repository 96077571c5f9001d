import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { recipeDirectory } from '../../../../src/cli/entry.ts';
import { testNginxChange } from '../../../../src/recipes/adopt/nginx-test.ts';
import { processesHere } from '../../../../src/system/programs/local-agents.ts';
import { nginxMain, startBalancer } from '../../../support/balancers.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { needs } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';

const upstream = (name: string) => `upstream ${name} { server 127.0.0.1:9; }\n`;

async function runningSite() {
  const folder = folderOfTest();
  const at = (name: string) => join(folder, name);
  mkdirSync(at('enabled'));
  writeFileSync(at('nginx.conf'), nginxMain(folder, '# include other;\ninclude "enabled/*";'));
  writeFileSync(at('shop'), upstream('shop'));
  symlinkSync('../shop', at('enabled/shop'));
  const pid = startBalancer('nginx', '-p', folder, '-g', 'daemon off;', '-c', 'nginx.conf');
  const master = await until(() =>
    processesHere().find((one) => one.pid === pid && one.words[0]?.startsWith('nginx: master')),
  );
  const change = (file: string, name: string, force = false) =>
    testNginxChange({ target: at(file), text: upstream(name), force }, [master]);
  return { at, change };
}

describe('a change to a running nginx', needs('/proc', { program: 'nginx' }), () => {
  test('is refused if it duplicates an upstream, and accepted with either fix', async () => {
    const { at, change } = await runningSite();
    await expect(change('enabled/new', 'shop')).rejects.toThrow(`-target ${at('shop')}.`);
    expect((await change('enabled/new', 'shop', true)).warning).toContain(`"shop" in ${at('shop')}:1`);
    const passed = { master: expect.objectContaining({ main: at('nginx.conf'), globals: 'daemon off;' }) };
    expect(await change('shop', 'shop')).toEqual(passed);
    expect(await change('enabled/new', 'other')).toEqual(passed);
    expect(existsSync(at('enabled/new'))).toBe(false);
  });

  test('causes a warning if nginx does not include the file, or already fails its test', async () => {
    const { at, change } = await runningSite();
    expect(await change('other', 'shop')).toEqual({ warning: expect.stringContaining('no running nginx') });
    writeFileSync(at('shop'), 'nonsense;');
    expect(await change('enabled/new', 'web')).toEqual({ warning: expect.stringContaining('already fails') });
  });

  test('is reloaded only while the whole configuration is valid', needs('root'), async () => {
    const { at, change } = await runningSite();
    const { program, main, prefix } = (await change('shop', 'shop')).master!;
    const args = ['--reload', program, main, prefix, '-g ', 'echo', 'reloaded'];
    const reload = () =>
      spawnSync(join(recipeDirectory(), 'nginx/nginx-check.sh'), args, { encoding: 'utf8' });
    writeFileSync(at('enabled/new'), upstream('shop'));
    expect(reload()).toMatchObject({ status: 1, stdout: '', stderr: expect.stringContaining('duplicate') });
    writeFileSync(at('enabled/new'), upstream('web'));
    expect(reload()).toMatchObject({ status: 0, stdout: 'reloaded\n' });
  });
});
