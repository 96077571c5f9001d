import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { AGENT, type Running, runProgram, spawnReeve, stopAll, track } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { NO_MOUNTS } from '../../support/host/mounts.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** Who may drive an agent of root: its own command line, run by other users of the host. */

const ROOT = join(import.meta.dirname, '../../..');
const NOBODY = 65_534;
/** A group that `nobody` is given for one test; every system has it. */
const GROUP = { name: 'daemon', gid: 1 };

const isRoot = process.getuid?.() === 0;
if (!isRoot)
  console.warn('Skipped: what other users may do with an agent of root, for only root can be one.');

/** A build that other users can read, even if the checkout is in a private directory such as /root. */
let copy = '';
beforeAll(() => {
  copy = mkdtempSync(join(tmpdir(), 'reeve-readable-'));
  for (const part of ['dist', 'package.json'])
    cpSync(join(ROOT, part), join(copy, part), { recursive: true });
  execFileSync('chmod', ['-R', 'a+rX', copy]);
  return () => removeFolder(copy);
});

let folder = '';
let started: Running;
let last = 0;
beforeEach(() => {
  folder = folderOfTest();
  chmodSync(folder, 0o711);
  mkdirSync(join(folder, 'conf'), { mode: 0o700 });
  last += 1;
});
afterEach(stopAll);

const ip = (): string => `127.16.9.${last}`;

/** Starts an agent of root and waits for words in its output. */
async function start(config: object, words = 'agent running', ...flags: string[]): Promise<ChildProcess> {
  const values = { node_name: 'one', bind: ip(), rpc_addr: `${ip()}:7373`, profile: 'local', ...config };
  writeFileSync(join(folder, 'conf/agent.json'), JSON.stringify(values));
  const args = ['run', `-config-dir=${folder}/conf`, `-state-dir=${folder}/state`, ...flags];
  started = spawnReeve(args, { inheritsEnv: false });
  await logged(words);
  return started;
}

function logged(text: string): Promise<unknown> {
  return until(`'${text}' in the log`, () => started.output().includes(text));
}

interface Caller {
  readonly uid?: number;
  readonly gid?: number;
}

const root: Caller = {};
const nobody: Caller = { uid: NOBODY, gid: NOBODY };

/** What a command prints, both streams together. */
async function run(caller: Caller, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { ...caller, cwd: '/', env, inheritsEnv: false };
  const { stdout, stderr } = await runProgram(
    [process.execPath, join(copy, relative(ROOT, AGENT)), ...args],
    options,
  );
  return stdout + stderr;
}

/** Opens more streams than there are places, and says so when each was answered or refused. */
const GREEDY = `
  const text = (word) => Buffer.concat([Buffer.from([0xa0 + word.length]), Buffer.from(word)]);
  const request = (command, seq, key, value) => Buffer.concat([
    Buffer.from([0x82]), text('Command'), text(command), text('Seq'), Buffer.from([seq]),
    Buffer.from([0x81]), text(key), value,
  ]);
  const hello = Buffer.concat([
    request('handshake', 0, 'Version', Buffer.from([1])), request('stream', 1, 'Type', text('*')),
  ]);
  let open = 0;
  const next = () => {
    if (++open > 600) return console.log('greedy');
    const socket = require('node:net').connect(7373, process.argv[1], () => socket.write(hello));
    socket.on('error', () => undefined).once('data', () => setTimeout(next, 0));
    socket.once('close', next);
  };
  next();
`;

const tcp = (): string => `-rpc-addr=${ip()}:7373`;

describe.skipIf(!isRoot)('over the RPC port of an agent running as root', () => {
  const handlers = { deploy: { run: 'echo the password is sesame', events: ['user:deploy'] } };

  it('with rpc_others=use, another user can list members and send events, but cannot read keys, output or the log, or request a leave', async () => {
    const encrypt_key = await run(root, ['keygen']).then((text) => text.trim());
    const agent = await start({ encrypt_key, handlers, rpc_others: 'use' });
    expect(await run(nobody, ['members', tcp()])).toMatch(/^one /);
    expect(await run(nobody, ['event', tcp(), 'deploy'])).toContain('dispatched');
    await until("the handler's output", async () =>
      (await run(root, ['handlers', 'log', 'deploy', tcp()])).includes('sesame'),
    );
    for (const words of [
      ['keys', '-list'],
      ['handlers'],
      ['handlers', 'log', 'deploy'],
      ['tags', '-set', 'a=b'],
      ['monitor'],
      ['force-leave', 'one'],
      ['leave'],
    ]) {
      const [command = '', ...rest] = words;
      const said = await run(nobody, command === 'handlers' ? [...words, tcp()] : [command, tcp(), ...rest]);
      expect(said, words.join(' ')).toContain('Permission denied');
      expect(said).not.toContain(encrypt_key);
      expect(said).not.toContain('sesame');
    }
    expect(agent.exitCode).toBeNull();
    expect(await run(root, ['keys', tcp(), '-list'])).toContain(encrypt_key);
  });

  it('another user can only read by default, and the log and health report a refused event', async () => {
    await start({});
    expect(await run(nobody, ['members', tcp()])).toMatch(/^one /);
    expect(await run(nobody, ['event', tcp(), 'x'])).toMatch(/Permission denied.*set rpc_others=use/);
    expect(await run(root, ['event', tcp(), 'x'])).toContain('dispatched');
    await run(nobody, ['event', tcp(), '-wait', 'y']);
    await run(nobody, ['query', tcp(), 'z']);
    for (const request of ["event 'x'", "event 'y'", "query 'z'"])
      await logged(`Refused the ${request} of user ${NOBODY}`);
    expect(await run(root, ['health', tcp()])).toMatch(/^WARNING.*refused 3 requests/);
  });

  it('another user can send events by default under the name serf', async () => {
    const serf = join(folder, 'serf');
    symlinkSync(AGENT, serf);
    const flags = [`-config-dir=${folder}/conf`, `-bind=${ip()}`, tcp()];
    track(spawn(process.execPath, [serf, 'agent', ...flags], { stdio: 'ignore' }));
    await until('an event', async () => (await run(nobody, ['event', tcp(), 'x'])).includes('dispatched'));
    expect(await run(nobody, ['leave', tcp()])).toContain('set rpc_others=all');
  });

  it('a refusal names the flag if a flag sets rpc_others', async () => {
    await start({ rpc_others: 'use' }, 'agent running', '-rpc-others=read');
    expect(await run(nobody, ['event', tcp(), 'x'])).toMatch(/Permission denied.*flag -rpc-others=use/);
  });

  it('starts although another user holds its port, names that user, and serves its socket', async () => {
    const code = `require('node:net').createServer().listen(7373, '${ip()}', () => console.log('listening'))`;
    const thief = spawn(process.execPath, ['-e', code], { uid: NOBODY, gid: NOBODY, cwd: '/' });
    track(thief);
    await new Promise((resolve) => thief.stdout.once('data', resolve));
    await start({ rpc_socket: join(folder, 'rpc.sock') });
    await logged(`A process of user ${NOBODY} listens on the RPC port ${ip()}:7373`);
    expect(await run(root, ['members', `-rpc-addr=unix:${folder}/rpc.sock`])).toMatch(/^one .* alive/);
  });

  it('another user who fills every connection slot with streams does not lock root out', async () => {
    await start({ rpc_others: 'use', rpc_socket: join(folder, 'rpc.sock') });
    const greedy = spawn(process.execPath, ['-e', GREEDY, ip()], { uid: NOBODY, gid: NOBODY, cwd: '/' });
    track(greedy);
    await new Promise((resolve) => greedy.stdout.once('data', resolve));
    expect(await run(root, ['info', tcp()])).toContain(`name = one`);
    expect(await run(root, ['keys', tcp(), '-list'])).not.toContain('Error connecting');
    await logged('the limit of 512 clients is reached');
  });

  it('no port is open if rpc_addr disables it, and the socket still works', async () => {
    await start({ rpc_addr: 'none' });
    expect(await run(root, ['members', tcp()])).toContain('connection refused');
    expect(await run(root, ['members', `-rpc-addr=unix:${folder}/state/rpc.sock`])).toMatch(/^one /);
  });
});

describe.skipIf(!isRoot)('through the unix socket of an agent running as root', () => {
  it('the configured group has full access without the key, and other users have none', async () => {
    await start({ rpc_auth: 'k', rpc_socket_group: GROUP.name });
    const socket = `-rpc-addr=unix:${folder}/state/rpc.sock`;
    expect(await run(nobody, ['members', socket])).toContain('permission denied');
    expect(await run({ uid: NOBODY, gid: GROUP.gid }, ['tags', socket, '-set', 'a=b'])).toContain('updated');
    expect(await run(root, ['members', socket])).toContain('a=b');
  });
});

describe.skipIf(!isRoot)('a command run without an RPC address', () => {
  /** Runs commands while another user listens on the default port of a new network namespace. */
  const IMPOSTOR = `
    const { spawnSync, spawn } = require('node:child_process');
    const [, listener, heard, commands] = process.argv;
    spawnSync('ip', ['link', 'set', 'lo', 'up']);
    const other = spawn(process.execPath, ['-e', listener, heard], { uid: ${NOBODY}, gid: ${NOBODY}, cwd: '/' });
    other.stdout.once('data', () => {
      for (const words of JSON.parse(commands)) {
        const run = spawnSync(process.execPath, words, { env: { PATH: process.env.PATH } });
        console.log(String(run.stdout) + run.stderr);
      }
      other.kill();
    });
  `;
  const LISTENER = `
    const { appendFileSync } = require('node:fs');
    require('node:net').createServer((socket) => socket.on('data', (bytes) => {
      appendFileSync(process.argv[1], bytes);
      if (bytes.includes('handshake')) socket.write(Buffer.from('82a54572726f72a0a353657101', 'hex'));
      else if (bytes.includes('sesame')) socket.end();
    })).listen(7373, '127.0.0.1', () => console.log('listening'));
  `;
  const ENABLE_SERVICE = `
    mkdir -p /etc/systemd/system /var/lib
    mount -t tmpfs tmpfs /etc/systemd/system
    mount -t tmpfs tmpfs /var/lib
    mkdir /etc/systemd/system/multi-user.target.wants /var/lib/reeve
    touch /etc/systemd/system/multi-user.target.wants/reeve.service`;
  const EVENT = ['event', 'deploy', 'sesame'];

  /** Returns the commands' output, and the bytes that the other user has received. */
  function besideImpostor(commands, setUp = '') {
    const heard = join(folder, 'heard');
    writeFileSync(heard, '');
    chmodSync(heard, 0o666);
    const node = [process.execPath, '-e', IMPOSTOR, LISTENER, heard, JSON.stringify(commands)];
    const args = ['--net', '--mount', 'sh', '-ec', `${setUp}\nexec "$@"`, 'sh', ...node];
    const said = execFileSync('unshare', args, { encoding: 'utf8', timeout: 30_000 });
    return { said, heard: readFileSync(heard, 'latin1') };
  }

  it('sends no key to a port where another user listens', () => {
    const { said, heard } = besideImpostor([
      [AGENT, 'members', '-rpc-auth=sesame'],
      [AGENT, 'keys', '-install', 'c2VzYW1lc2VzYW1lc2VzYQ=='],
    ]);
    expect(said.match(/belongs to user 65534, so the RPC key was not sent/g)).toHaveLength(2);
    expect(heard).toContain('handshake');
    expect(heard).not.toMatch(/sesame|c2VzYW1l/);
  });

  it('sends no request to another user if the service is enabled', () => {
    const { said, heard } = besideImpostor([[AGENT, ...EVENT]], ENABLE_SERVICE);
    expect(said).toMatch(/user 65534, not to the reeve service; .*give it with -rpc-addr/);
    expect(heard).not.toContain('sesame');
  });

  it.each([
    ['the service is not enabled', [AGENT, ...EVENT], ''],
    ['that user runs the service', [AGENT, ...EVENT], `${ENABLE_SERVICE}; chown ${NOBODY} /var/lib/reeve`],
    ['the address is given', [AGENT, 'event', '-rpc-addr=127.0.0.1:7373', 'sesame'], ENABLE_SERVICE],
    [
      'the program is named serf',
      ['/var/lib/serf', ...EVENT],
      `${ENABLE_SERVICE}; ln -s ${AGENT} /var/lib/serf`,
    ],
  ])("sends a request to another user's agent if %s", (_, command, setUp) => {
    expect(besideImpostor([command], setUp).heard).toContain('sesame');
  });

  it('finds the agent of its network namespace and no other, though they share /tmp', () => {
    const script = `
      ip link set lo up
      "$0" "$1" run -node=one -bind=127.0.0.1 -profile=local >"$2/log" 2>&1 & agent=$!
      for i in $(seq 300); do grep -q "agent running" "$2/log" && break; sleep 0.1; done
      "$0" "$1" members
      echo elsewhere; unshare --net "$0" "$1" members
      kill $agent; wait`;
    const args = ['--net', 'sh', '-c', `exec 2>&1; ${script}`, process.execPath, AGENT, folder];
    const env = { PATH: process.env['PATH'] };
    const [here, elsewhere] = execFileSync('unshare', args, { encoding: 'utf8', env, timeout: 40_000 }).split(
      'elsewhere\n',
    );
    expect(here).toMatch(/^one /m);
    expect(elsewhere).toContain('Error connecting to Serf agent');
  });
});

describe.skipIf(!isRoot)('the configuration of an agent running as root', () => {
  it.each([
    ['directory', '', 0o777],
    ['file', 'agent.json', 0o666],
  ])('is refused when others can write to the %s', async (_what, name, mode) => {
    writeFileSync(join(folder, 'conf/agent.json'), '{}');
    chmodSync(join(folder, 'conf', name), mode);
    const said = await run(root, ['run', `-config-dir=${folder}/conf`, `-bind=${ip()}`, tcp()]);
    expect(said).toContain(`run: chmod go-w ${join(folder, 'conf', name)}`);
  });

  it.skipIf(NO_MOUNTS !== undefined)(
    'may be in a directory as Kubernetes mounts it, also where a pod shares its processes',
    async () => {
      const make = `mount -t tmpfs none "$1"; mkdir "$1/..1"; echo '{}' >"$1/..1/agent.json"
        ln -s ..1 "$1/..data"; ln -s ..data/agent.json "$1/agent.json"
        chmod 777 "$1"; mount -o remount,ro "$1"; shift; "$@" 2>&1; true`;
      const check = ['-c', make, 'sh', join(folder, 'conf'), process.execPath, AGENT, 'config', 'check'];
      const said = (env: NodeJS.ProcessEnv): string =>
        execFileSync('unshare', ['-m', 'sh', ...check, `-config-dir=${folder}/conf`], {
          encoding: 'utf8',
          env: { PATH: process.env['PATH'], ...env },
        });
      // The first process sees other mounts, as that of a host does where systemd has made a sandbox.
      expect(said({})).toContain('run: chmod go-w');
      expect(said({ KUBERNETES_SERVICE_HOST: '10.0.0.1' })).toMatch(/^ok: /);
    },
  );

  it('is reloaded even if a named pipe was placed next to it', async () => {
    const agent = await start({});
    execFileSync('mkfifo', [join(folder, 'conf/pipe.json')]);
    writeFileSync(join(folder, 'conf/agent.json'), JSON.stringify({ node_name: 'one', tags: { a: 'b' } }));
    agent.kill('SIGHUP');
    await logged('reloaded: ');
    expect(await run(root, ['members', tcp()])).toContain('a=b');
  });
});

describe.skipIf(!isRoot)("another user's symlink in place of", () => {
  it.each([
    ['the snapshot', (file: string) => start({}, file, `-snapshot=${file}`)],
    ['the tags file', (file: string) => start({}, file, `-tags-file=${file}`)],
    ['a rendered file', (file: string) => start({ renderers: { names: renderer(file) } }, file)],
  ])('%s is not followed, and named', async (_what, startWith) => {
    const [theirs, own] = [join(folder, 'theirs'), join(folder, 'own')];
    const text = '{ "of": "another program" }';
    writeFileSync(own, text);
    mkdirSync(theirs);
    symlinkSync(own, join(theirs, 'file'));
    for (const path of [theirs, join(theirs, 'file')]) lchownSync(path, NOBODY, NOBODY);
    await startWith(join(theirs, 'file'));
    await logged(`${theirs}/file is a symlink that another user could have created`);
    expect(readFileSync(own, 'utf8')).toBe(text);
  });

  function renderer(target: string): object {
    const template = join(folder, 'template');
    writeFileSync(template, '{% for m in members %}{{ m.name }}{% endfor %}');
    return { template, target };
  }
});

describe.skipIf(!isRoot)('a handler script of an agent running as root', () => {
  it('runs only while it is not world-writable; the startup log and each refused run show the fix', async () => {
    const script = join(folder, 'hook');
    const out = join(folder, 'out');
    writeFileSync(script, `#!/bin/sh\necho $SERF_USER_EVENT >> ${out}\n`, { mode: 0o755 });
    chmodSync(script, 0o777);
    await start({ event_handlers: [`user=${script}`] });
    await logged(`Warning: event handler '${script}': '${script}' is not run as root`);
    await run(root, ['event', tcp(), '-coalesce=false', 'first']);
    await logged(`Error invoking script '${script}': '${script}' is not run as root`);
    await logged(`because every user can change the file; run: chmod go-w ${script}`);
    chmodSync(script, 0o755);
    await run(root, ['event', tcp(), '-coalesce=false', 'second']);
    await until('only the second run', () => readFileSync(out, 'utf8') === 'second\n');
  });
});
