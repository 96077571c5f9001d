import { expect, it, onTestFinished } from 'vitest';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const DROP_INS = '/etc/systemd/system/reeve.service.d';
const KEY_VARIABLE = `REEVE_ENCRYPT_KEY=${Buffer.alloc(32, 1).toString('base64')}`;
const SET_UP = `rm /etc/reeve/plain; mkdir -p ${DROP_INS}; echo ${KEY_VARIABLE} >/etc/default/reeve
printf '[Service]\\nEnvironmentFile=/etc/default/reeve\\n' >${DROP_INS}/key.conf
systemctl daemon-reload; systemctl start reeve`;

it.runIf(canRunLab('a gossip key in the unit'))(
  "keeps a host in its cluster if 'restart -service' would remove the key",
  { timeout: MAX_LAB_START_MS + 180_000 },
  async () => {
    const lab = await startLab(['peer', 'web']);
    onTestFinished(() => lab.close());
    const { peer, web } = lab.hosts;
    for (const host of [peer, web]) {
      installBuild(host);
      host.succeed(SET_UP);
    }
    web.succeed(`reeve join ${peer.address}`);
    const expectRefusal = async (change: string): Promise<string> => {
      const { code, text } = web.run(`${change}; reeve restart -service`);
      expect([code, text]).toEqual([1, expect.stringMatching(/no longer has the gossip key.*as before/s)]);
      expect(web.succeed('reeve info')).toContain('encrypted = true');
      await web.until('the peer is listed', () =>
        /^peer /m.test(web.run('reeve members -status=alive').text),
      );
      return text;
    };

    const added = `printf '[Service]\\nEnvironmentFile=\\n' >${DROP_INS}/site.conf`;
    expect(await expectRefusal(added)).toContain('site.conf.failed');
    expect(await expectRefusal(`rm ${DROP_INS}/key.conf`)).toContain('key.conf was restored');
    await expectRefusal(': >/etc/default/reeve');
    expect(web.run('reeve health').text).toContain('no longer has the gossip key');

    web.succeed(`echo ${KEY_VARIABLE} >/etc/default/reeve`);
    expect(web.succeed('reeve restart -service')).toContain('Restart complete');
    expect(web.run('reeve health').text).not.toContain('gossip key');
  },
);
