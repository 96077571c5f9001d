import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { ROOT } from '../../scripts/lib/project.ts';
import { nodeLicenceOf } from '../../scripts/package/contents.ts';
import { manualFiles } from '../../scripts/package/manual.ts';
import { embeddedNodeText } from '../../scripts/package/node-support.ts';
import { removeOtherVersions } from '../../scripts/package/other-versions.ts';
import { folderOfTest } from '../support/folder.ts';

describe('the packages', () => {
  it("replace other versions, but not another architecture or the user's files", () => {
    const folder = folderOfTest();
    const old = ['reeve_0.9.0_amd64.deb', 'reeve-0.9.0-1.x86_64.rpm', 'reeve-0.9.0.tgz'];
    const kept = ['reeve-2026-12-backup.tgz', 'reeve_0.10.0_arm64.deb', 'reeve_0.9.0_amd64_signed.deb'];
    for (const name of [...old, ...kept]) writeFileSync(join(folder, name), '');
    removeOtherVersions(folder, '0.10.0');
    expect(readdirSync(folder).sort()).toEqual(kept);
  });

  it('include the licence of Node.js, or link to it with a warning', () => {
    const bin = join(folderOfTest(), 'bin');
    mkdirSync(bin);
    const runtime = { path: join(bin, 'node'), version: 'v26.1.0', arch: 'x64' };
    const warn = vi.fn();
    expect(nodeLicenceOf(runtime, warn)).toContain('/blob/v26.1.0/LICENSE');
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('has no licence file'));

    writeFileSync(join(bin, '../LICENSE'), 'The licence of another program');
    expect(nodeLicenceOf(runtime, warn)).toContain('/blob/v26.1.0/LICENSE');
    expect(warn).toHaveBeenCalledTimes(2);

    const licence = 'Node.js is licensed for use as follows:\n\nthe text';
    writeFileSync(join(bin, 'LICENSE'), licence);
    expect(nodeLicenceOf(runtime, warn)).toBe(licence);
    expect(warn).toHaveBeenCalledTimes(2);
  });

  it('include every page of the manual that the program names', () => {
    const named = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts'))
      .flatMap(
        (path) =>
          readFileSync(join(ROOT, 'src', path), 'utf8').match(/\b(?:docs|packaging)\/[\w/-]+\.md/g) ?? [],
      );
    const included = new Set(manualFiles());
    expect(named).toContain('docs/encryption.md');
    expect(named.filter((path) => !included.has(path))).toEqual([]);
  });

  it('include every file that their manual links to', () => {
    const included = manualFiles();
    const dead = included
      .filter((path) => path.endsWith('.md'))
      .flatMap((path) =>
        [...readFileSync(join(ROOT, path), 'utf8').matchAll(/\]\(([^)\s#:]+)[)#]/g)]
          .map(([, link = '']) => join(dirname(path), link))
          .filter((target) => !included.includes(target) && !included.includes(join(target, 'README.md')))
          .map((target) => `${path}: ${target}`),
      );
    expect(dead).toEqual([]);
  });

  it.each([
    ['v26.15.1', '2029-04-30', /^Embedding Node.js v26.15.1 .* supported until 2029-04-30\n$/],
    ['v26.15.1', '2029-05-01', /\nWarning: Node.js 26 is no longer supported/],
    ['v99.0.0', '2029-05-01', /end-of-life date is unknown\n$/],
  ])('report the support of Node.js %s on %s', (version, day, expected) => {
    expect(embeddedNodeText({ path: '/bin/node', version, arch: 'x64' }, new Date(day))).toMatch(expected);
  });
});
