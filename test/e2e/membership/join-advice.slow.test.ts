import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { withSsh } from '../../support/lab/operator.ts';

/** Gives a host a history, lets it join a cluster, and follows the first fix that `join` prints. That must be enough. */

const RESET = `systemctl kill --signal=KILL reeve || true; systemctl stop reeve
rm -rf /etc/reeve/* /var/lib/reeve; systemctl reset-failed reeve || true`;
const START = 'systemctl start reeve';
const PLAIN = `touch /etc/reeve/plain; ${START}`;
const OWN_KEY = `(umask 077; echo "encrypt_key: $(reeve keygen)" >/etc/reeve/key.yaml); ${START}`;
/** `run 'sudo reeve init' there` */
const RUN = /run '([^']+)'( there)?/;
/** `remove the setting 'keyring_file' (/etc/reeve/cluster.json:2)` */
const REMOVE = /remove the setting '(\w+)' \(([^:)]+)/;
const STEP = new RegExp(`${RUN.source}|${REMOVE.source}`, 'g');
const DELETE_KEY = `const [, file, key] = process.argv;
const config = require(file);
delete config[key];
fs.writeFileSync(file, JSON.stringify(config));`;

describe.runIf(canRunLab('the advice of join'))('the advice of join', { timeout: 180_000 }, () => {
  let lab: Lab<'seed' | 'other' | 'web'>;
  let seed: Host;
  let other: Host;
  let web: Host;

  beforeAll(async () => {
    lab = await startLab(['seed', 'other', 'web']);
    ({ seed, other, web } = lab.hosts);
    for (const host of [seed, other, web]) installBuild(host);
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  const tokenOf = (host: Host): string => host.succeed('reeve token -q').trim();
  const joinOther = (then = 'true'): void => {
    other.succeed('reeve init');
    web.succeed(`reeve join ${tokenOf(other)}; ${then}`);
  };
  const missRotation = (join: string, stop: string): void => {
    web.succeed(`${join}; ${stop}`);
    seed.succeed('reeve force-leave -prune web || true; reeve keys -rotate -force');
  };

  const CLUSTERS = {
    encrypted: 'reeve init',
    labelled: `echo 'label: shop' >/etc/reeve/label.yaml; reeve init`,
    closed: START,
    plain: PLAIN,
  };
  const ALL = ['encrypted', 'labelled', 'closed', 'plain'] as const;
  const KEYED = ['encrypted', 'labelled'] as const;
  const OWN = ['encrypted'] as const;
  /** Each row has a history, the states of the cluster in which the host should join it, and the steps to that history. */
  const HISTORIES = [
    ['is new', ALL, () => undefined],
    ['runs closed', ALL, () => web.succeed(START)],
    ['ran init', ALL, () => web.succeed('reeve init')],
    ['has a key in its own file', ALL, () => web.succeed(OWN_KEY)],
    ['left another cluster', ALL, () => joinOther('reeve leave; systemctl stop reeve')],
    ['left another cluster, and booted', ALL, () => joinOther('reeve leave; systemctl restart reeve')],
    ['is in another cluster', KEYED, () => joinOther()],
    [
      'outlived another cluster',
      ALL,
      () => {
        joinOther('systemctl stop reeve');
        other.succeed('systemctl stop reeve');
        web.succeed(START);
      },
    ],
    [
      'is in a plain cluster',
      KEYED,
      () => {
        other.succeed(PLAIN);
        web.succeed(`touch /etc/reeve/plain; reeve join ${other.address}`);
      },
    ],
    [
      'left before a rotation',
      OWN,
      () => missRotation(`reeve join ${tokenOf(seed)}`, 'reeve leave; systemctl stop reeve'),
    ],
    [
      'missed a rotation',
      OWN,
      () => {
        missRotation(`reeve join ${tokenOf(seed)}`, 'systemctl stop reeve');
        web.succeed(START);
      },
    ],
    [
      'lost its key',
      OWN,
      () =>
        web.succeed(
          `reeve join ${tokenOf(seed)}; rm /etc/reeve/{keyring,cluster.json}; systemctl restart reeve`,
        ),
    ],
  ] as const;

  /** Carries out the first fix, and returns the flags with which it says to repeat the command. */
  function follow(advice: string): string {
    const fix = /(?:To|If you expect) .*?repeat this command(?: with ([-\w ]+))?\./.exec(advice);
    if (fix === null) throw new Error(`There is no fix in: ${advice}`);
    for (const [, command, isThere, setting, file] of fix[0].matchAll(STEP)) {
      if (fix[0].includes(`'${command}' (ignore it`)) web.admin.run(command ?? '');
      else if (command !== undefined) (isThere ? seed : web).admin.succeed(command);
      else if (file?.endsWith('.yaml')) web.succeed(`rm ${file}`);
      else web.succeed(`node -e '${DELETE_KEY}' ${file} ${setting}`);
    }
    return fix[1] ?? '';
  }

  async function prepare(cluster: keyof typeof CLUSTERS, history: () => unknown): Promise<void> {
    await Promise.all([seed, other, web].map((host) => host.succeedAsync(RESET)));
    seed.succeed(CLUSTERS[cluster]);
    history();
  }

  const isListed = () =>
    seed.until('the join', () => /^web /m.test(seed.run('reeve members -status=alive').text));
  /** The manual's line. If the host needs no admission, `join` is enough. */
  const joinBy = (flags: string) =>
    withSsh(
      seed,
      [web],
      `ssh web reeve join ${flags} ${seed.address}${flags.includes('-timeout') ? ' | sudo reeve admit -' : ''}`,
    );

  const cells = HISTORIES.flatMap(([name, clusters, history]) =>
    clusters.map((cluster) => ({ name, cluster, history })),
  );

  it.each(cells)(
    'brings a host that $name into the $cluster cluster by address',
    async ({ cluster, history }) => {
      await prepare(cluster, history);
      const refusal = web.run(`reeve join ${seed.address}`);
      expect(refusal.code).toBe(1);
      await joinBy(follow(refusal.text));
      await isListed();
    },
  );

  it.each(cells.filter(({ cluster, name }) => cluster === 'encrypted' && name !== 'is new'))(
    'brings a host that $name into the cluster with a token',
    async ({ cluster, history }) => {
      await prepare(cluster, history);
      const { code, text } = web.run(`reeve join ${tokenOf(seed)}`);
      if (code !== 0) web.succeed(`reeve join ${follow(text)} ${tokenOf(seed)}`);
      await isListed();
    },
  );

  it.each(HISTORIES.filter(([name]) => ['ran init', 'left before a rotation'].includes(name)))(
    'admits a host that %s with -force, also in a second run',
    async (_name, _clusters, history) => {
      await prepare('encrypted', history);
      expect(await joinBy('-force -timeout 1m')).toContain("Admitted 'web'");
      expect(await joinBy('-force -timeout 1m')).toContain("'web' is already a member");
    },
  );
});
