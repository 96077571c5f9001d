import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { installBuild, NPM_PACKAGE } from '../support/lab/install.ts';
import { startLab } from '../support/lab/lab.ts';

/**
 * npx tsx test/releases/freeze-job-unit.ts CHECKOUT NAME: saves the state of a job whose systemd unit ended while the agent
 * was stopped, as in an upgrade. Needs the lab. The result is an archive, because the unit's status files are dangling symlinks.
 */

const [checkout, name] = process.argv.slice(2);
if (checkout === undefined || name === undefined) throw new Error('Usage: freeze-job-unit.ts CHECKOUT NAME');
const run = 'echo before; until [ -e /srv/gate ]; do sleep 0.1; done; echo after; exit 3';

const lab = await startLab(['web1']);
try {
  const { web1 } = lab.hosts;
  installBuild(web1);
  web1.succeed(`rm -r ${NPM_PACKAGE}/dist`);
  web1.copy(resolve(checkout, 'dist'), NPM_PACKAGE);
  web1.copy(resolve(checkout, 'packaging/reeve.service'), '/etc/systemd/system');
  web1.succeed(`echo '${JSON.stringify({ jobs: { report: { run, signers: 'none' } } })}' >/etc/reeve/site.json`);
  web1.succeed('systemctl daemon-reload; systemctl start reeve; reeve job run -detach report');
  const unit = '/var/lib/reeve/job-units/*';
  await web1.until('the script runs', () => web1.run(`cat ${unit}/output.*`).text.includes('before'));
  web1.succeed('systemctl stop reeve; touch /srv/gate');
  await web1.until('the unit has ended', () => web1.run(`[ -L ${unit}/eof ] && readlink ${unit}/status`).text.includes('code'));
  const archive = web1.succeed('tar -cz -C /var/lib/reeve coordinated-runs job-runs job-units | base64');
  writeFileSync(join(import.meta.dirname, name, 'job-unit.tar.gz'), Buffer.from(archive, 'base64'));
} finally {
  await lab.close();
}
