import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { reeveCli, runProgram, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';

const POLL = { timeout: 20_000, interval: 100 };

afterEach(stopAll);

/** Returns a command prefix that runs a program in new namespaces, after the shell commands in `setup`. */
function isolated(setup: string): string[] {
  return ['unshare', '--net', '--mount', 'sh', '-ec', `ip link set lo up; ${setup}; exec "$@"`, 'sh'];
}

/** Packets to this name server go to an unused hardware address, so each lookup takes `seconds`. */
function silentNameServer(seconds: number): string {
  const file = join(folderOfTest(), 'resolv.conf');
  writeFileSync(file, `nameserver 10.9.0.2\noptions timeout:${seconds} attempts:2\n`);
  return `mount --bind ${file} /etc/resolv.conf; ip link add eth0 type veth peer name eth1
    ip link set eth0 up; ip link set eth1 up
    ip address add 10.9.0.1/24 dev eth0; ip neighbour add 10.9.0.2 lladdr 02:00:00:00:00:02 dev eth0`;
}

async function startAgent(within: readonly string[], name: string, ...flags: string[]) {
  const socket = join(folderOfTest(), `${name}.sock`);
  const agent = spawnReeve(['run', `-node=${name}`, '-rpc-addr=none', `-rpc-socket=${socket}`, ...flags], {
    within,
  });
  await expect.poll(agent.output, POLL).toContain(`EventMemberJoin: ${name}`);
  const cli = (command: string, ...words: string[]) =>
    reeveCli([command, `-rpc-addr=unix:${socket}`, ...words]);
  return { agent, cli };
}

if (NO_NAMESPACES !== undefined)
  console.warn(`Skipped: silent name servers and bindv6only, because ${NO_NAMESPACES}`);

describe.skipIf(NO_NAMESPACES !== undefined)('while the name server is silent', { timeout: 25_000 }, () => {
  it.each([
    ['SIGTERM', 0, 1],
    ['SIGINT', 2, 0],
  ] as const)('the agent exits on %s, after %i restarts, with code %i', async (signal, restarts, code) => {
    const flags = ['-bind=127.0.0.1', '-profile=local', '-retry-join=seed.invalid'];
    const { agent, cli } = await startAgent(isolated(silentNameServer(30)), 'web1', ...flags);
    for (let done = 0; done < restarts; done += 1) expect(await cli('restart')).toMatchObject({ code: 0 });
    expect(await cli('members')).toMatchObject({ code: 0 });
    agent.kill(signal);
    expect(await once(agent, 'close')).toEqual([code, null]);
    expect(agent.output()).not.toContain('execve');
  });

  it.each([
    ['at once', () => silentNameServer(30)],
    ['after the lookup if no shell can run', () => `${silentNameServer(1)}; mount --bind /dev/null /bin/sh`],
  ])('a process runs its exit listeners, and exits with its code %s', async (_title, setup) => {
    const program = `import { lookup } from 'node:dns'; import { writeSync } from 'node:fs';
      import { exitProcess } from './src/system/stalled-exit.ts';
      process.once('exit', () => writeSync(1, 'last words'));
      lookup('seed.invalid', () => {});
      setTimeout(exitProcess, 100, 3);`;
    const node = [process.execPath, '--experimental-strip-types', '--input-type=module', '-e', program];
    expect(await runProgram([...isolated(setup()), ...node])).toMatchObject({
      code: 3,
      stdout: 'last words',
    });
  });
});

describe.skipIf(NO_NAMESPACES !== undefined)('with net.ipv6.bindv6only', () => {
  it('the default bind exchanges IPv4 datagrams, also after a restart', async () => {
    const setup = isolated('f=/proc/sys/net/ipv6/bindv6only; [ ! -e $f ] || echo 1 >$f');
    const web1 = await startAgent(setup, 'web1', '-advertise=127.0.0.1', '-event-handler=query=echo here');
    const beside = ['nsenter', `--net=/proc/${web1.agent.pid}/ns/net`];
    const lb = await startAgent(beside, 'lb', '-bind=127.0.0.2:7000', '-join=127.0.0.1:7946');
    const responses = async () => (await lb.cli('query', '-timeout=1s', 'ping')).stdout;
    await expect.poll(responses, POLL).toContain("Response from 'web1'");
    expect(await web1.cli('restart')).toMatchObject({ code: 0 });
    await expect.poll(responses, POLL).toContain("Response from 'web1'");
    expect(lb.agent.output()).not.toContain('EventMemberFailed');
  });
});
