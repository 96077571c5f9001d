import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../../../support/folder.ts';
import { blocksUnder } from '../../../../support/guides.ts';
import { needs } from '../../../../support/machine.ts';

const [JOB] = blocksUnder('docs/upgrade.md', '### With a job', 'json');
const [SCRIPT] = blocksUnder('CHANGELOG.md', '#### Upgrading a plain cluster with a job', 'sh');

it(
  "the changelog's script sets signers to none only for a release that knows it",
  needs({ program: 'apt-get' }),
  () => {
    const folder = folderOfTest();
    const path = join(folder, 'upgrade.json');
    const job = JOB.replaceAll('  ', '\t').replaceAll('\n', '\r\n');
    writeFileSync(path, job);
    const signersAfter = (release: string): unknown => {
      const commands = `installs() { :; }; reeve() { echo "reeve v${release}"; }`;
      const script = SCRIPT.replace('apt-get', 'installs').replaceAll('/etc/reeve', folder);
      execFileSync('sh', ['-ec', `${commands}\n${script}`]);
      return JSON.parse(readFileSync(path, 'utf8')).jobs.upgrade.signers;
    };
    expect(['2.0.0', '2.0.1', '1.1.0'].map(signersAfter)).toEqual(['none', 'none', undefined]);
    expect(readFileSync(path, 'utf8')).toBe(job);
  },
);
