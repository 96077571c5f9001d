import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { NetTransport } from '../../src/runtime/network/net-transport.ts';
import { Pump } from '../../src/runtime/pump.ts';
import { systemClock, systemRandom } from '../../src/runtime/system.ts';
import { PROFILES } from '../../src/swim/config.ts';
import { Swim } from '../../src/swim/swim.ts';
import { type Daemon, LAN, startReeve, startSerf, stopAll, waitForMember } from '../support/agents.ts';
import { proxyTcp } from '../support/host/tcp-proxy.ts';
import { describeWithSerf } from '../support/interop.ts';
import { SILENT_DELEGATE } from '../support/machines/silent-delegate.ts';
import { swimConfig } from '../support/machines/swim-node.ts';
import { until } from '../support/until.ts';
import { scratchFolder } from './mixed.ts';

/** Every cause of a failed join made real, and what the operator is told: by the command, and by the agent's log. */

const KEY = (fill: number): string => `-encrypt=${Buffer.alloc(32, fill).toString('base64')}`;

const endings: (() => void)[] = [];
afterAll(async () => {
  for (const end of endings) end();
  await stopAll();
});

/** A member that speaks Serf protocols 2 to 3 and nothing newer, as agents of ten years ago. */
async function startOld(ip: string): Promise<void> {
  const transport = new NetTransport({ ip, port: 7946 });
  const controller = new AbortController();
  endings.push(() => controller.abort());
  const onFatal = (error: unknown): void => {
    throw error;
  };
  const config = swimConfig('old', { ip, port: 7946 }, { ...PROFILES.lan, delegateVersion: [2, 3, 3] });
  const pump = new Pump<Swim>({ transport, clock: systemClock, onFatal });
  const make = () =>
    new Swim({ config, random: systemRandom(), effects: transport, delegate: SILENT_DELEGATE });
  await pump.start(make, controller.signal);
}

/** Takes connections and never says a word. */
function startSilent(ip: string): Promise<void> {
  const server = createServer((socket) => void socket.on('error', () => undefined));
  endings.push(() => server.close());
  return new Promise((resolve) => server.listen(7946, ip, resolve));
}

/** The peer closes the connection. The joiner sees a reset instead of EOF if the peer left some of the request unread. */
function rejectedBy(ip: string): RegExp {
  const peer = `${ip.replaceAll('.', '\\.')}:7946`;
  const closed = `EOF: ${peer} closed the connection without an answer`;
  const reset = `read tcp ${peer}: read: connection reset by peer`;
  return new RegExp(`(${closed}|${reset}); the cluster label may differ between the two agents`);
}

describeWithSerf('a join that fails', () => {
  const ip = (host: number): string => `127.108.1.${host}`;
  const start = (kind: typeof startSerf, host: number, ...args: string[]): Promise<Daemon> =>
    kind({ name: `n${host}`, ip: ip(host), args: [LAN, ...args] });

  const CLOSED = `${ip(1)}:7999`;
  // The empty label makes the lookup fail without a name server, whose delay would vary.
  const NAMELESS = 'nowhere..invalid';
  const JOINERS = {
    'other key': { host: 11, flags: [KEY(2)], to: [ip(2)] },
    key: { host: 12, flags: [KEY(1)], to: [ip(1)] },
    label: { host: 13, flags: ['-label=ours'], to: [ip(1), ip(3)] },
    plain: { host: 14, flags: [], to: [ip(2), ip(3), CLOSED, ip(4), ip(5), NAMELESS] },
  };
  const joiners = new Map<string, Daemon>();

  beforeAll(async () => {
    await Promise.all([
      start(startSerf, 1),
      start(startSerf, 2, KEY(1)),
      start(startReeve, 3, '-label=theirs'),
      startOld(ip(4)),
      startSilent(ip(5)),
    ]);
    const started = Object.entries(JOINERS).map(async ([name, { host, flags, to }]) => {
      const args = [LAN, ...flags, ...to.map((place) => `-retry-join=${place}`)];
      joiners.set(name, await startReeve({ name, ip: ip(host), args }));
    });
    await Promise.all(started);
  });

  type Joiner = keyof typeof JOINERS;
  it.concurrent.each<[cause: string, joiner: Joiner, to: string, why: RegExp, next: string]>([
    [
      'another key',
      'other key',
      ip(2),
      /no installed keys could decrypt the message \(the two nodes have different encrypt keys\)$/im,
      'Give this agent a key of the target cluster',
    ],
    [
      'a key at the peer alone',
      'plain',
      ip(2),
      /remote state is encrypted .*\(the peer has an encrypt key and this node has none\)$/im,
      'Join with the token',
    ],
    [
      'a key here alone',
      'key',
      ip(1),
      /remote state is not encrypted \(this node has an encrypt key and the peer has none\)$/im,
      'Start the peer with the same key, or start this agent without a key',
    ],
    ['a label at the peer alone', 'plain', ip(3), rejectedBy(ip(3)), 'Give both agents the same -label'],
    ['another label', 'label', ip(3), rejectedBy(ip(3)), 'Give both agents the same -label'],
    [
      'a label that the real agent does not have',
      'label',
      ip(1),
      rejectedBy(ip(1)),
      'Give both agents the same -label',
    ],
    [
      'a closed port',
      'plain',
      CLOSED,
      /dial tcp 127\.108\.1\.1:7999: connect: connection refused$/m,
      'Nothing listens on that port',
    ],
    [
      'a peer of older protocols',
      'plain',
      ip(4),
      /Node 'plain' delegate protocol version \(5\) is incompatible: \[2, 3\] \(a member of one cluster uses/,
      'On the agent named in the error, set -protocol to a version within the range shown',
    ],
    [
      'a peer that says nothing',
      'plain',
      ip(5),
      /i\/o timeout$/m,
      'The target host does not answer: check that it is up, and that firewalls',
    ],
    ['a name without an address', 'plain', NAMELESS, /nowhere\.\.invalid/, ''],
  ])('%s: the command says why and what to do, and so does the log, at start too', async (...row) => {
    const [, name, to, why, next] = row;
    const joiner = joiners.get(name);
    if (joiner === undefined) throw new Error(`no joiner ${name}`);
    const { code, stdout, stderr } = await joiner.cli(['join', to], { via: 'reeve' });
    expect([code, stdout]).toEqual([1, '']);
    expect(stderr).toMatch(/^Error joining the cluster: 1 error occurred:\n\t\* /);
    expect(stderr).toMatch(why);
    expect(stderr).toContain(next);
    const atStart = await until(
      'the line of the retry',
      () => /\[WARN\] agent: Join failed: (.*?), retrying in /s.exec(joiner.logs())?.[1],
    );
    expect(atStart).toMatch(why);
    expect(joiner.logs()).toContain(`[INFO] agent: ${next}`);
    expect([...(await joiner.members()).keys()]).toEqual([joiner.name]);
  });

  it.concurrent('a node that is alone because it lacks the right key reports that in health and members', async () => {
    const joiner = joiners.get('other key');
    const sentence = `this node is alone: ${ip(2)} responds, but has a different encryption key`;
    const told = await until('its health', async () => {
      const { stdout } = (await joiner?.cli(['health'], { via: 'reeve' })) ?? { stdout: '' };
      return stdout.includes('alone: 127') ? stdout : undefined;
    });
    expect(told).toContain(`WARNING: ${sentence}`);
  });

  it.concurrent.each<[Daemon['kind'], number]>([
    ['serf', 30],
    ['reeve', 40],
  ])(
    'a name that a %s agent has: the command fails and names it, and the agent that loses the vote ends with 1',
    async (kind, host) => {
      const startOwner = kind === 'serf' ? startSerf : startReeve;
      const owner = await startOwner({ name: 'twin', ip: ip(host), args: [LAN] });
      const seed = await startSerf({
        name: 'seed',
        ip: ip(host + 1),
        args: [LAN, `-join=${ip(host)}`],
      });
      await waitForMember(seed, 'twin', 'alive');
      const late = await startReeve({ name: 'twin', ip: ip(host + 2), args: [LAN] });
      const { code, stdout, stderr } = await late.cli(['join', seed.ip], { via: 'reeve' });
      expect([code, stdout]).toEqual([1, '']);
      expect(stderr).toBe(
        `Error joining the cluster: contacted 1 nodes, but the name 'twin' is already used by ${owner.ip}:7946: ` +
          'the members vote, and this node stops if the members assign the name to the other address. ' +
          'Start this node under another name, or stop the other node first.\n',
      );
      expect(await late.gone).toBe(1);
      expect(late.logs()).toContain(
        `[WARN] agent: joined, but the name 'twin' is already used by ${owner.ip}:7946`,
      );
      expect(late.logs()).toMatch(/minority in name conflict resolution, quitting \[0 \/ [12]\]/);
      expect((await seed.members()).get('twin')?.addr).toBe(`${owner.ip}:7946`);
    },
  );

  it.concurrent("Serf's CLI sees a join with a conflicting name as a normal join, with unchanged output", async () => {
    const config = join(scratchFolder(), 'config.json');
    writeFileSync(config, '{"disable_name_resolution": true}');
    const owner = await startSerf({ name: 'two', ip: ip(50), args: [LAN, `-config-file=${config}`] });
    const late = await startReeve({
      name: 'two',
      ip: ip(51),
      args: [LAN, `-config-file=${config}`],
    });
    const [{ code, stdout, stderr }, ours] = await Promise.all([
      late.cli(['join', owner.ip], { via: 'serf' }),
      late.cli(['join', owner.ip], { via: 'reeve' }),
    ]);
    expect([code, stdout, stderr]).toEqual([0, 'Successfully joined cluster by contacting 1 nodes.\n', '']);
    expect([ours.code, ours.stderr]).toEqual([
      1,
      expect.stringContaining('the members keep the existing node'),
    ]);
  });

  it.concurrent('UDP blocked and TCP open: the join succeeds, and the log of the joiner says what to open', async () => {
    const carrier = await proxyTcp(ip(61), ip(60));
    endings.push(() => carrier.close());
    await startSerf({ name: 'behind', ip: ip(60), args: [LAN, `-advertise=${ip(61)}:7946`] });
    const joiner = await startReeve({ name: 'joiner', ip: ip(62), args: [LAN] });
    expect((await joiner.cli(['join', ip(61)], { via: 'reeve' })).code).toBe(0);
    await until('the warning', () =>
      joiner
        .logs()
        .includes(
          `UDP probes failed, network may be misconfigured: allow UDP traffic to and from ${ip(61)}:7946`,
        ),
    );
    const { stdout } = await joiner.cli(['info', '-format=json'], { via: 'reeve' });
    const { drops } = JSON.parse(stdout) as { drops?: Record<string, string> };
    expect(Number(drops?.['udp-blocked'])).toBeGreaterThan(0);
  });
});
