import { describe, expect, it, onTestFinished } from 'vitest';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { until } from '../../support/until.ts';

const STALE_MAC = '02:00:00:00:ff:ff';
const ADDRESSES = { v4: '10.0.0.100', v6: 'fd88::100' };

describe.runIf(canRunLab('the address recipe under systemd'))(
  'the address recipe under the packaged unit',
  () => {
    it(
      'adds, announces and restores its addresses without a drop-in',
      async () => {
        const lab = await startLab(['one']);
        onTestFinished(() => lab.close());
        const { gateway, hosts } = lab;
        const succeed = (script: string): string => hosts.one.succeed(script);
        installBuild(hosts.one);
        const bothAssigned = () =>
          until(
            'both addresses',
            () => succeed('ip address').match(/(10\.0\.0\.|fd88::)100\//g)?.length === 2,
          );
        gateway.succeed('ip address add fd88::3/64 dev switch nodad');
        for (const [name, ip] of Object.entries(ADDRESSES)) {
          gateway.succeed(`ip neighbour add ${ip} dev switch lladdr ${STALE_MAC} nud reachable`);
          succeed(
            `reeve recipe add address -name ${name} -set address=${ip}/${name === 'v4' ? 32 : 128} -set lease=2s`,
          );
        }
        expect(succeed('systemctl daemon-reload; systemctl cat reeve')).not.toContain('# The recipe address');
        succeed('systemctl start reeve');
        await bothAssigned();
        await until('the announcements', () => !gateway.succeed('ip neighbour').includes(STALE_MAC));
        for (const ip of Object.values(ADDRESSES)) succeed(`ip address flush dev eth0 to ${ip}`);
        await bothAssigned();
        await expect.poll(() => succeed('ip address')).toMatch(/valid_lft [12]sec/);
      },
      MAX_LAB_START_MS,
    );
  },
);
