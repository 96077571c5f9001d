import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { blocksUnder } from '../../support/guides.ts';
import { SERF_BIN } from '../../support/interop.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** Pastes the manual's handler into a running cluster, and reboots its host while two other hosts depart. */

const [HANDLER] = blocksUnder('handlers-examples/scripts/README.md', '## Shell scripts to copy', 'sh');
/** This limit is shorter than the startup grace period, so only a peer's confirmation removes a member in time. */
const MAX_CATCH_UP_MS = 50_000;

if (SERF_BIN === undefined)
  console.warn("Skipped: the manual's handler among Serf agents, because serf is not installed");
const PEER_PROGRAMS = SERF_BIN === undefined ? ['reeve'] : ['reeve', 'serf'];

describe.runIf(canRunLab("the manual's handler")).each(PEER_PROGRAMS)(
  "the manual's handler among %s agents",
  (program) => {
    let lab: Lab<'lb' | 'stays' | 'leaves' | 'dies'>;

    beforeAll(async () => {
      lab = await startLab(['lb', 'stays', 'leaves', 'dies']);
      const { lb, ...peers } = lab.hosts;
      installBuild(lb);
      lb.succeed('systemctl enable --now reeve');
      for (const host of Object.values(peers)) {
        if (program === 'serf' && SERF_BIN !== undefined) host.copy(SERF_BIN, '/usr/bin');
        else installBuild(host);
        host.succeed(
          `systemd-run ${program} agent -node=${host.name}.example -bind=${host.address} -join=${lb.address}`,
        );
      }
      for (const host of Object.values(lab.hosts)) {
        const members = `${host === lb ? 'reeve' : program} members`;
        await host.until('all have joined', () => host.run(members).text.match(/ alive/g)?.length === 4);
      }
    }, MAX_LAB_START_MS);
    afterAll(() => lab?.close());

    it('removes a host that left during a reboot, and keeps a failed one until it is removed', {
      timeout: 240_000,
    }, async () => {
      const { lb, stays, leaves, dies } = lab.hosts;
      const original = lb.succeed('cat /etc/hosts');
      const lists = (...hosts: Host[]): Promise<void> => {
        const lines = hosts.map(({ name, address }) => `${address} ${name}.example # member\n`).join('');
        const isListed = () => lb.succeed("sed -n '/# member$/p' /etc/hosts | sort") === lines;
        return lb.until(`/etc/hosts lists only ${lines}`, isListed, MAX_CATCH_UP_MS);
      };
      lb.admin.succeed(HANDLER);
      await lists(stays, leaves, dies);

      await lb.powerOff();
      leaves.succeed(`${program} leave`);
      await dies.cutPower();
      await lb.powerOn();

      await lists(stays, dies);
      const hasFailed = () => stays.succeed(`${program} members -status=failed`).includes(dies.name);
      await stays.until('the failure is detected', hasFailed);
      stays.succeed(`${program} force-leave ${dies.name}.example`);
      await lists(stays);
      expect(lb.succeed("sed '/# member$/d' /etc/hosts")).toBe(original);
      expect(lb.run('reeve health').text).not.toContain('etc-hosts');
    });
  },
);
