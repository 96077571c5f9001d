import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import {
  formCluster,
  installByEvent,
  MAX_CHANGE_MS,
  MAX_TEST_MS,
  type UpgradeLab,
} from '../../support/lab/upgrade-by-event.ts';

/** A handler installs the Debian package through sudo and apt. Each test continues with the cluster of the previous one. */

const HANDLERS = {
  unreachable: {
    events: ['user:unreachable'],
    run: 'REEVE_RPC_ADDR=/run/none.sock /var/lib/dpkg/info/reeve.postinst configure 1',
  },
  service: { events: ['user:service'], run: 'sudo reeve restart -service; sleep 35' },
};

describe.runIf(canRunLab('an upgrade by event'))('an upgrade by event', { timeout: MAX_TEST_MS }, () => {
  let lab: UpgradeLab;

  beforeAll(async () => {
    lab = await startLab(['web1', 'web2']);
    await formCluster(lab, HANDLERS);
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('upgrades all hosts, leaves dpkg clean, and gives the sender every result', async () => {
    for (const output of await installByEvent(lab, 'new', 1)) expect(output).toContain('Restart scheduled');
  });

  it('does not kill an agent that the package cannot reach from one of its handlers', async () => {
    const { web1 } = lab.hosts;
    expect(await web1.succeedAsync('reeve event -wait unreachable')).toContain('2 succeeded');
    expect(web1.succeed('reeve handlers log unreachable')).toContain('still running');
  });

  it("lets a run that restarts the service outlast a restart's time limit", async () => {
    const { web1 } = lab.hosts;
    const mainPid = (): string => web1.succeed('systemctl show --property=MainPID --value reeve');
    const before = mainPid();
    expect(await web1.succeedAsync('reeve event -wait service')).toContain('2 succeeded');
    await web1.until('the restart', () => mainPid() !== before, MAX_CHANGE_MS);
  });
});
