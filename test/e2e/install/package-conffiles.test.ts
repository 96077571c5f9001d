import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CONFFILES } from '../../../scripts/package/debian.ts';
import { maintainerScript } from '../../../scripts/package/maintainer-script.ts';
import { folderOfTest } from '../../support/folder.ts';

/** dpkg stops at a prompt if both the package and the administrator have changed a conffile. */

const PACKAGING = join(import.meta.dirname, '../../../packaging');
const read = (path: string): string => readFileSync(join(PACKAGING, path), 'utf8');
const CONFFILE = read('debian/reeve.json.conffile');
const CURRENT = read('debian/reeve.json');

it('ships the conffiles of 3.0.0 byte for byte, so that no upgrade or rollback prompts', () => {
  const sums = CONFFILES.map(({ path, source }) => [path, hash('md5', read(source))]);
  expect(Object.fromEntries(sums)).toEqual({
    '/etc/needrestart/conf.d/reeve.conf': 'd6a82f291cfcb82349540aa757b5bd4b',
    '/etc/reeve/reeve.json': '520ff41e0922798aa53c16404e15a977',
  });
});

it('gives new and upgraded hosts the same settings', () => {
  const settings = (text: string): unknown => JSON.parse(text.replaceAll(/^ *\/\/.*/gm, ''));
  expect(settings(CURRENT)).toEqual(settings(CONFFILE));
});

it.each([
  ['gives a new host the current examples', '', CONFFILE, CURRENT],
  ["keeps the administrator's file on a new host", '', '{}', '{}'],
  ['leaves the file alone at an upgrade', '3.0.0', CONFFILE, CONFFILE],
  ['does not restore a deleted file', '', undefined, undefined],
])('the post-install script %s', (_title, previous, before, after) => {
  const root = folderOfTest();
  const etc = join(root, 'etc/reeve');
  const config = join(etc, 'reeve.json');
  mkdirSync(etc, { recursive: true });
  if (before !== undefined) writeFileSync(config, before, { mode: 0o600 });
  const script = maintainerScript('postinst')
    .replaceAll(/\/(?:etc\/reeve|run\/systemd)/g, `${root}$&`)
    .replaceAll('/usr/share/reeve', join(PACKAGING, 'debian'));
  const args = ['-c', `getent() { :; }\n${script}`, 'postinst', 'configure', previous];
  const run = spawnSync('sh', args, { encoding: 'utf8' });
  expect(run.status, run.stderr).toBe(0);
  expect(readdirSync(etc)).toEqual(after === undefined ? [] : ['reeve.json']);
  if (after === undefined) return;
  expect(readFileSync(config, 'utf8')).toBe(after);
  expect(statSync(config).mode & 0o777).toBe(0o600);
});
