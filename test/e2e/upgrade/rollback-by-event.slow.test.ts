import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { earlierDebianPackage, hasCommit } from '../../support/host/earlier-release.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import {
  formCluster,
  installByEvent,
  MAX_TEST_MS,
  type UpgradeLab,
} from '../../support/lab/upgrade-by-event.ts';
import { COMMITS } from '../../support/releases.ts';

/** A handler installs the package of 0.7.0, and then the current one. The second test continues with the cluster of the first. */

/** The commit of 0.7.0. */
const RELEASE = COMMITS['0.7.0'];
const MAX_BUILD_MS = 300_000;
const WHAT = 'a rollback by event';

describe.runIf(canRunLab(WHAT) && hasCommit(RELEASE, WHAT))(WHAT, { timeout: MAX_TEST_MS }, () => {
  const work = folderOfFile();
  let lab: UpgradeLab;

  beforeAll(async () => {
    const earlier = earlierDebianPackage(RELEASE, work);
    lab = await startLab(['web1', 'web2']);
    for (const host of Object.values(lab.hosts)) host.copy(earlier, '/opt/old');
    await formCluster(lab);
  }, MAX_BUILD_MS + MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('rolls all hosts back to 0.7.0, and gives the sender every result', async () => {
    for (const output of await installByEvent(lab, 'old', 1)) expect(output).toContain('Restart scheduled');
  });

  it('installs the package under an agent of 0.7.0, and names the next step', async () => {
    for (const output of await installByEvent(lab, 'new', 0))
      expect(output).toMatch(/restart was cancelled.*reeve restart/);
    for (const host of Object.values(lab.hosts))
      expect(await host.succeedAsync('reeve restart')).toContain('Restart complete');
  });
});
