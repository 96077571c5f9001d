import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { describeWithHaproxy, HAPROXY_BIN } from '../../support/interop.ts';
import { programPath, skipWithout } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

/** The recipe's script that tells a running haproxy of its servers, with the real one. */

const SCRIPT = join(import.meta.dirname, '../../../handlers-examples/haproxy/haproxy-runtime.sh');

let folder = '';
/** The backend's lines above its servers. */
let directives = '';
/** Further lines and sections between the first defaults section and the backend. */
let defaults = '';
beforeEach(async () => {
  folder = folderOfTest();
  directives = '';
  defaults = '';
  write('new', THREE);
  execFileSync('sh', ['-c', startCommand()]);
  await until(() => ask('show info').includes('Pid:'), { failFast: true });
});
afterEach(stop);

const pidFile = (): string => join(folder, 'pid');

/** Starts a daemon. With `-sf`, it replaces the running one, which is how HAProxy reloads without a master process. */
function startCommand(options = ''): string {
  return `${HAPROXY_BIN} -D -f ${join(folder, 'new')} -p ${pidFile()} ${options} > /dev/null 2>&1`;
}

const reload = (): string => startCommand(`-sf $(cat ${pidFile()})`);

function stop(): void {
  if (!existsSync(pidFile())) return;
  process.kill(Number.parseInt(readFileSync(pidFile(), 'utf8'), 10), 'SIGKILL');
  rmSync(pidFile());
}

const THREE = ['a 127.0.0.1:81', 'b 127.0.0.2:81', 'c [::1]:81 weight 7'];

function write(name: string, servers: readonly string[], more = 'maxconn 10'): void {
  const lines = servers.map((server) => `    server ${server}\n`);
  const text = `global
    ${more}
    stats socket ${folder}/socket mode 600 level admin
defaults
    timeout connect 1s
    timeout client 1s
    timeout server 1s
${defaults}
# BEGIN reeve haproxy
backend web
${directives}
${lines.join('')}# END reeve haproxy
`;
  writeFileSync(join(folder, name), text);
}

/** Puts a version in force; true when it took a reload. */
function change(servers: readonly string[], more?: string, reload = 'true', variables = {}): boolean {
  writeFileSync(join(folder, 'old'), readFileSync(join(folder, 'new')));
  write('new', servers, more);
  const env = {
    PATH: `${folder}:${process.env['PATH']}`,
    REEVE_TARGET: join(folder, 'new'),
    REEVE_OLD: join(folder, 'old'),
    ...variables,
  };
  const mark = join(folder, 'reloaded');
  rmSync(mark, { force: true });
  const command = ['sh', '-c', `touch "$0"; ${reload}`, mark];
  expect(
    spawnSync('sh', [SCRIPT, 'web', ...command], { env, encoding: 'utf8', timeout: 60_000 }),
  ).toMatchObject({
    status: 0,
    stderr: '',
  });
  return existsSync(mark);
}

function ask(command: string): string {
  const client = 'my $s = IO::Socket::UNIX->new(Peer => $ARGV[0]); print $s "$ARGV[1]\\n"; print while <$s>';
  const words = ['-MIO::Socket::UNIX', '-e', client, join(folder, 'socket'), command];
  return spawnSync('perl', words, { encoding: 'utf8' }).stdout;
}

const serverRows = (): string[][] =>
  ask('show servers state web')
    .split('\n')
    .map((line) => line.split(' '));

const STATES: Readonly<Record<string, string>> = { 0: 'ready', 1: 'maint', 8: 'drain' };

/** The name, admin state and weight of every server. */
function states(): string[] {
  return serverRows()
    .filter(([, backend]) => backend === 'web')
    .map(([, , , name, , , admin = '', weight]) => `${name} ${STATES[admin]} ${weight}`);
}

/** Servers that the running haproxy sends requests to, with address, port and weight. */
function serving(): string[] {
  return serverRows()
    .filter(([, backend, , , , , admin]) => backend === 'web' && admin === '0')
    .map((words) => `${words[3]} ${words[4]} ${words[18]} ${words[7]}`);
}

function withEachAwk(title: string, tests: () => void): void {
  for (const awk of ['gawk', 'mawk', 'original-awk', 'busybox'])
    describeWithHaproxy(`${title}, with ${awk}`, () => {
      beforeEach(() => {
        skipWithout({ program: awk });
        symlinkSync(programPath(awk), join(folder, 'awk'));
      });
      tests();
    });
}

withEachAwk('a running haproxy', () => {
  it('lets servers go, return, move and change their weight without a reload', () => {
    expect(serving()).toEqual(['a 127.0.0.1 81 1', 'b 127.0.0.2 81 1', 'c ::1 81 7']);
    expect(change(['a 127.0.0.1:81', 'c [::1]:81 weight 7'])).toBe(false);
    expect(serving()).toEqual(['a 127.0.0.1 81 1', 'c ::1 81 7']);
    expect(change(['a 127.0.0.9:82', 'b 127.0.0.2:81 weight 3', 'c [::1]:81 weight 7'])).toBe(false);
    expect(serving()).toEqual(['a 127.0.0.9 82 1', 'b 127.0.0.2 81 3', 'c ::1 81 7']);
  });

  it('is reloaded for a removal if the agent asks for a full reload', () => {
    expect(change(THREE.slice(1), undefined, reload(), { REEVE_FULL_RELOAD: '1' })).toBe(true);
  });

  it('is not reloaded only because a server has a guid', () => {
    const servers = THREE.with(0, 'a 127.0.0.1:81 guid app-1');
    write('new', servers);
    expect(change(servers.slice(0, 2))).toBe(false);
  });

  it('is reloaded for a new server, changed options, a change elsewhere in the file, or if no server would remain', () => {
    expect(change([...THREE, 'd 127.0.0.4:81'], undefined, reload())).toBe(true);
    expect(change(THREE)).toBe(false);
    expect(change(['a 127.0.0.1:81 backup', ...THREE.slice(1)])).toBe(true);
    expect(change(THREE)).toBe(true);
    expect(change(THREE, 'maxconn 20')).toBe(true);
    expect(change([], 'maxconn 20')).toBe(true);
  });

  it.each([
    ['web1', 'web10'],
    ['web10', 'web1'],
  ])('removes and restores %s without changing %s', async (name, other) => {
    const both = [`${name} 127.0.0.1:81`, `${other} 127.0.0.10:81`];
    expect(change(both, undefined, startCommand(`-sf $(cat ${pidFile()})`))).toBe(true);
    await until(() => states().length === 2, { failFast: true });
    expect(change(both.slice(1))).toBe(false);
    expect(states()).toEqual([`${name} maint 1`, `${other} ready 1`]);
    ask(`set server web/${other} state drain`);
    expect(change(both)).toBe(false);
    expect(states()).toEqual([`${name} ready 1`, `${other} drain 1`]);
  });

  it('gets its reload command if it is not running', async () => {
    stop();
    await until(() => ask('show info') === '', { failFast: true });
    expect(change(THREE.slice(1))).toBe(true);
  });
});

withEachAwk('settings that an operator made on the socket', () => {
  const D = 'd 127.0.0.4:81';
  const MANUAL = ['a drain 1', 'b maint 1', 'c ready 20'];
  beforeEach(() => {
    ask('set server web/a state drain; set server web/b state maint; set server web/c weight 20');
  });

  it('stay when another server leaves, or the file changes an address or a weight', () => {
    expect(change(['a 127.0.0.9:81 weight 2', 'c [::1]:81 weight 9'])).toBe(false);
    expect(states()).toEqual(['a drain 2', 'b maint 1', 'c ready 20']);
  });

  it('stay when the server itself leaves and returns', () => {
    expect(change(THREE.slice(2))).toBe(false);
    expect(states()).toEqual(['a maint 1', 'b maint 1', 'c ready 20']);
    expect(change(THREE.slice(0, 1))).toBe(false);
    expect(change(THREE)).toBe(false);
    expect(states()).toEqual(MANUAL);
  });

  it('are restored after a reload, also for a server that was absent during it', () => {
    expect(change([...THREE.slice(1), D], undefined, reload())).toBe(true);
    expect(states()).toEqual([...MANUAL.slice(1), 'd ready 1']);
    expect(change([...THREE.slice(1), 'd 127.0.0.5:81'])).toBe(false);
    expect(change([...THREE, D], undefined, reload())).toBe(true);
    expect(states()).toEqual([...MANUAL, 'd ready 1']);
  });

  it('are forgotten once the operator undoes them', () => {
    expect(change(THREE.slice(1))).toBe(false);
    expect(change(THREE)).toBe(false);
    ask('set server web/a state ready; set server web/c weight 7');
    expect(change(THREE.slice(1))).toBe(false);
    expect(change([...THREE.slice(0, 2), 'c [::1]:81 weight 9'])).toBe(false);
    expect(states()).toEqual(['a ready 1', 'b maint 1', 'c ready 9']);
  });
});

withEachAwk('servers with checks', () => {
  const [A, B, C] = ['a 127.0.0.1:81', 'b 127.0.0.2:81', 'c 127.0.0.3:81'] as const;
  const CUTS = 'default-server on-marked-down shutdown-sessions';
  const STICKY = 'cookie S insert';
  const HEALTH = ['down', 'starting', 'up', 'stopping'];
  const healthOf = (name: string) => HEALTH[Number(serverRows().find((row) => row[3] === name)?.[5])];

  /** HAProxy checks the first server at once, and the others only after minutes, so the test decides their health. */
  async function restart(more: string, servers: readonly string[] = [A, B]): Promise<void> {
    stop();
    await until(() => ask('show info') === '');
    directives = `default-server check inter 1h\nserver first 127.0.0.9:81 backup\n${more}`;
    write('new', servers);
    execFileSync('sh', ['-c', startCommand()]);
    await until(() => healthOf('first') === 'down');
  }

  /** Moves the recorded returns into the past. */
  function age(seconds: number): void {
    const path = join(folder, '.new.reeve-held-web');
    const time = Math.floor(Date.now() / 1_000) - seconds;
    writeFileSync(path, readFileSync(path, 'utf8').replace(/ \d+ /g, ` ${time} `));
  }

  it.each([
    ['', 'stopping'],
    [CUTS, 'stopping'],
    [STICKY, 'down'],
  ])('with %j, a returning server is %s until the last other one has waited for it', async (more, health) => {
    await restart(more, [A, B, C]);
    expect([change([A, C]), change([A, B, C]), healthOf('b')]).toEqual([false, false, health]);
    age(10);
    expect([change([A, B]), healthOf('b')]).toEqual([false, health]);
    const began = Date.now();
    age(8);
    expect([change([B]), healthOf('b')]).toEqual([false, 'up']);
    expect(Date.now() - began).toBeGreaterThan(1_000);
  });

  it('removes a server without waiting for one on probation if a third one is up', async () => {
    await restart('', [A, B, C]);
    change([A, C]);
    change([A, B, C]);
    // The wait would end only with the record's age, so a date that never advances makes it endless.
    writeFileSync(join(folder, 'date'), `#!/bin/sh\necho ${Math.floor(Date.now() / 1_000)}\n`, {
      mode: 0o755,
    });
    onTestFinished(() => rmSync(join(folder, 'date')));
    expect([change([A, B]), healthOf('b')]).toEqual([false, 'stopping']);
  });

  it('does not use a returning server whose check has failed, even as the last one', async () => {
    await restart('');
    change([A]);
    change([A, B]);
    ask('set server web/b health down');
    age(10);
    expect([change([B]), healthOf('b')]).toEqual([false, 'down']);
  });

  it('uses a returning server at once if it replaces the others, or if they are down', async () => {
    await restart('');
    expect([change([A]), change([B]), healthOf('b')]).toEqual([false, false, 'up']);
    ask('set server web/b health down');
    expect([change([A, B]), healthOf('a')]).toEqual([false, 'up']);
  });

  it('holds a new server, and keeps held and failed servers out across reloads and a renaming', async () => {
    await restart('');
    ask('set server web/b health down');
    change([A, B, C], undefined, reload());
    expect(['a', 'b', 'c'].map(healthOf)).toEqual(['up', 'down', 'stopping']);
    age(10);
    change([`x${A}`, `x${B}`, `x${C}`], undefined, reload());
    expect(['xa', 'xb', 'xc'].map(healthOf)).toEqual(['up', 'down', 'stopping']);
  });

  it('with on-marked-down, removes a server by its weight, also the last one before a backup', async () => {
    await restart(CUTS, [A]);
    ask('set server web/a weight 5');
    directives += '\n# No member is in service.';
    expect([change([]), states()[1]]).toEqual([false, 'a ready 0']);
    expect([change([A]), states()[1]]).toEqual([false, 'a ready 5']);
  });

  it.each(['default-server agent-check agent-port 82', `${CUTS}\n${STICKY}`])(
    'with %j, removes a server by a reload',
    async (more) => {
      await restart(more);
      expect([change([A], undefined, reload()), healthOf('b')]).toEqual([true, undefined]);
    },
  );

  it.each([
    ['', `${STICKY}\noption persist # for the shop`, true],
    ['option persist', STICKY, true],
    ['defaults base\noption persist\ndefaults child from base # inherits', STICKY, true],
    ['option persist', `${STICKY}\nno option persist`, false],
    ['option persist\ndefaults', STICKY, false],
    ['backend other\noption persist', STICKY, false],
    ['', 'option persist', false],
  ])('after the defaults %j and with %j, removes a server by a reload: %s', async (above, more, reloads) => {
    defaults = above;
    await restart(more);
    expect(change([A], undefined, reload())).toBe(reloads);
  });
});
