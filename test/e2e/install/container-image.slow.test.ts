import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { debianTree, NO_DEBIAN } from '../../support/host/debian.ts';
import { makeRelease } from '../../support/host/release.ts';
import { removeFolder } from '../../support/remove-folder.ts';

/** The steps of packaging/Dockerfile, carried out in a tree of their own as a container engine would, and what comes of them. */

const ROOT = join(import.meta.dirname, '../../..');
const PREPARE_MS = 400_000;

/** Makes the image, then starts it as a container: `$IMAGE` and `$CONTAINER` are scripts made from the file. */
const ENTER = `
mount --make-rprivate /
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir="$TREE",upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
cd /mnt/root
mount -t proc proc proc
for node in null zero urandom; do touch dev/$node; mount --bind /dev/$node dev/$node; done
ip link set lo up
ip link add eth0 type veth peer name eth1
ip address add 10.88.0.2/24 dev eth0
ip link set eth0 up; ip link set eth1 up
sh -ec "$IMAGE"
exec sh -c "$CONTAINER"`;

interface Step {
  readonly word: string;
  readonly rest: string;
}

/** The instructions; a backslash continues a line, and comments count for nothing. */
function stepsOf(text: string): readonly Step[] {
  const lines = text
    .replaceAll(/^#.*\n/gm, '')
    .replaceAll('\\\n', ' ')
    .split('\n');
  return lines.flatMap((line) => {
    const [, word, rest] = /^([A-Z]+) +(.*)$/.exec(line) ?? [];
    return word === undefined || rest === undefined ? [] : [{ word, rest }];
  });
}

const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

if (NO_DEBIAN !== undefined) console.warn(`Skipped: the container image, for ${NO_DEBIAN}`);

describe.skipIf(NO_DEBIAN !== undefined)('the container image', () => {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-image-'));
  let tree = '';
  let release = '';
  beforeAll(() => {
    tree = debianTree();
    release = makeRelease(folder);
  }, PREPARE_MS);
  afterAll(() => removeFolder(folder));

  it.each([
    ['its own user', ''],
    ['root', 'root'],
    ['an arbitrary UID', '12345'],
  ])('runs a healthy agent as %s, which leaves when the container is stopped', (_, given) => {
    const steps = stepsOf(readFileSync(join(ROOT, 'packaging/Dockerfile'), 'utf8'));
    const one = (word: string): string => steps.find((step) => step.word === word)?.rest ?? '';
    const words = (word: string): string =>
      (JSON.parse(one(word).replace(/^.*?(?=\[)/, '')) as string[]).map(quoted).join(' ');
    const image = steps.flatMap(({ word, rest }) => {
      if (word === 'RUN') return [`chroot . sh -ec ${quoted(rest)}`];
      if (word !== 'COPY') return [];
      const [from = '', to = ''] = rest.split(' ');
      const source = from.startsWith('release/') ? join(dirname(release), from) : join(ROOT, from);
      return [`install -D ${quoted(source)} .${to}`];
    });
    const user = given || one('USER');
    const inside = `chroot . setpriv --reuid=${user} --regid=${user} --clear-groups`;
    const container = `
      install -m ${user === 'root' ? 600 : 644} ${quoted(join(ROOT, 'packaging/debian/reeve.json'))} etc/reeve
      env --default-signal=INT ${inside} ${words('ENTRYPOINT')} ${given === '' ? words('CMD') : '-tag=role=web'} &
      for try in $(seq 100); do ${inside} ${words('HEALTHCHECK')} && break; sleep 0.1; done
      echo "healthy after $try"
      ${inside} reeve health && stat -c "mode %a" var/lib/reeve
      kill -s ${one('STOPSIGNAL').replace('SIG', '')} $!
      wait $!
      echo "exit code $?"`;
    const unshare = ['--mount', '--pid', '--fork', '--net', '--kill-child', 'sh', '-ec', ENTER];
    const env = {
      PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      REEVE_PLAIN: '1',
      TREE: tree,
      IMAGE: image.join('\n'),
      CONTAINER: container,
    };
    const { stdout, stderr } = spawnSync('unshare', unshare, { env, encoding: 'utf8', timeout: 60_000 });
    const said = `${stdout}${stderr}`;
    expect(said).toMatch(/^healthy after \d\d?$/m);
    expect(said).toContain(given === '12345' ? 'mode 1777' : 'mode 755');
    expect(said).toContain('Gracefully shutting down');
    expect(said).toMatch(/^exit code 0$/m);
  });
});
