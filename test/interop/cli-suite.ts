import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type Daemon,
  type DaemonOptions,
  type Finished,
  type Kind,
  LAN,
  spawnReeve,
  waitForMember,
} from '../support/agents.ts';
import { removeFolder } from '../support/remove-folder.ts';
import { until } from '../support/until.ts';
import { dispatchInTurn } from './differential.ts';

/**
 * Runs the same command with the Serf CLI and the reeve CLI against one agent. The commands run in sequence, because
 * Serf may lose the replies to simultaneous queries.
 */
async function both(daemon: Daemon, args: readonly string[], env: Record<string, string> = {}) {
  const theirs = await daemon.cli(args, { via: 'serf', env });
  const ours = await daemon.cli(args, { via: 'reeve', env });
  return { theirs, ours };
}

/** Like `both`, for commands that wait until a query ends. Each command starts after the previous query has been sent. */
async function bothQuerying(daemon: Daemon, args: readonly string[]) {
  const clock = async (): Promise<string> =>
    JSON.parse((await daemon.cli(['info', '-format=json'], { via: 'serf' })).stdout).serf.query_time;
  const run = async (via: Kind): Promise<Finished> => {
    const { finished } = await dispatchInTurn(async () => {
      const before = await clock();
      const running = daemon.cli(args, { via });
      await until(`the query of ${via} to be sent`, async () => (await clock()) !== before);
      return { finished: running };
    });
    return finished;
  };
  const [theirs, ours] = await Promise.all([run('serf'), run('reeve')]);
  return { theirs, ours };
}

/** Extracts the error message. Serf prints it on stdout and may append help; reeve prints it on stderr and may append a hint. */
function errorOf(result: Finished): string {
  const text = result.stdout.split(/^Usage: /m)[0] ?? '';
  return `${text}${result.stderr}`.replaceAll(/; .*$/gm, '').trim();
}

/** Expects the same exit code and error message. Line order is ignored, because Serf's maps are unordered. */
export function expectSameFailure(ours: Finished, theirs: Finished): void {
  const facts = (result: Finished) => ({ code: result.code, error: bag(errorOf(result)) });
  expect(facts(ours)).toEqual(facts(theirs));
}

/** Returns the lines in sorted order, because Serf's maps are unordered. */
function bag(text: string): string[] {
  return text.split('\n').sort();
}

/** Normalizes a table by sorting its rows and the tags in its fourth column. */
function rows(text: string): string[] {
  return text
    .split('\n')
    .map((line) =>
      line.split(/ {2,}/).map((cell, i) => (i === 3 ? cell.split(',').sort().join() : cell.trim())),
    )
    .map((cells) => JSON.stringify(cells.filter((cell) => cell !== '')))
    .sort();
}

/** Removes the fields that only reeve prints with `-detailed`, such as the agent version of each reeve member. */
function withoutAgents(text: string): string {
  return text.replaceAll(/ {2,}Agent: reeve \S+|,\n *"(?:agent|since|reported_by)": "[^"]+"/g, '');
}

/** Splits a JSON member list into its outer structure and its sorted member objects. */
function blocks(text: string): string[] {
  const member = /^ {4}\{\n[\s\S]*?^ {4}\}/gm;
  return [text.replace(member, '    {}'), ...(text.match(member) ?? []).sort()];
}

/** The kind of agent that both CLIs connect to. */
export interface Seat {
  readonly start: (options: DaemonOptions) => Promise<Daemon>;
  /** The first two octets of the agents' addresses, such as `127.81`. */
  readonly net: string;
}

/** Runs every command with both CLIs against agents of one kind, and expects the same output and exit codes. */
export function describeCommandLines(seat: Seat): void {
  const { start, net } = seat;

  describe('in a healthy cluster', () => {
    const folder = mkdtempSync(join(tmpdir(), 'reeve-interop-'));
    let a: Daemon;
    let b: Daemon;

    beforeAll(async () => {
      a = await start({
        name: 'a',
        ip: `${net}.1.1`,
        args: [
          LAN,
          '-tag',
          'role=web',
          '-tag',
          'dc-1.x=e"<st',
          '-event-handler',
          'query:load=printf "1<2\\n\\n"',
        ],
      });
      b = await start({
        name: 'b',
        ip: `${net}.1.2`,
        args: [LAN, `-join=${a.ip}`, '-event-handler=query:load=echo from b'],
      });
      await waitForMember(a, b.name, 'alive');
    });
    afterAll(() => removeFolder(folder));

    it.each([
      [[]],
      [['-detailed']],
      [['-status=alive']],
      [['-name=a']],
      [['-name', 'nobody']],
      [['-tag', 'role=w.b', '-tag=dc-1.x=.*']],
      [['-role=web']],
      [['extra', '-bogus']],
    ])('members %j prints the same rows', async (args) => {
      const { theirs, ours } = await both(a, ['members', ...args]);
      expect(rows(withoutAgents(ours.stdout))).toEqual(rows(theirs.stdout));
      expect({ code: ours.code, stderr: ours.stderr.replace(/^Warning: .* ignored extra.*\n/, '') }).toEqual({
        code: 0,
        stderr: '',
      });
    });

    it.each([[[]], [['-name=nobody']], [['-detailed']], [['-role=web']]])(
      'members -format=json %j prints the same bytes',
      async (args) => {
        const { theirs, ours } = await both(a, ['members', '-format=json', ...args]);
        if (args.length > 0 && args[0] !== '-detailed') expect(ours).toEqual(theirs);
        expect(blocks(withoutAgents(ours.stdout))).toEqual(blocks(theirs.stdout));
        expect(ours.stdout).toContain('"members": ');
      },
    );

    it('info prints the same groups and keys', async () => {
      // The two commands run in sequence, so the agent's counters must have stopped changing.
      await until('the join intent to be sent', async () =>
        (await a.cli(['info'], { via: 'serf' })).stdout.includes('intent_queue = 0\n'),
      );
      // A late probe changes the health score and the drop counters.
      const counters = async (): Promise<string> =>
        JSON.stringify({
          ...JSON.parse((await a.cli(['info', '-format=json'], { via: 'serf' })).stdout),
          runtime: 0,
        });
      const [text, json] = await until('the counters to stay the same', async () => {
        const before = await counters();
        const results = [await both(a, ['info']), await both(a, ['info', '-format', 'json'])] as const;
        return (await counters()) === before && results;
      });
      const keys = (value: string): string[] => value.split('\n').map((line) => line.replace(/ = .*/, ''));
      expect(keys(text.ours.stdout)).toEqual(keys(text.theirs.stdout));
      const [ours, theirs] = [JSON.parse(json.ours.stdout), JSON.parse(json.theirs.stdout)];
      expect({ ...ours, runtime: 0 }).toEqual({ ...theirs, runtime: 0 });
      expect(keys(json.ours.stdout).length).toBe(keys(json.theirs.stdout).length);
    });

    it('event prints the same output, and the event reaches another member', async () => {
      for (const args of [
        ['-coalesce', 'deploy', 'v1'],
        ['-coalesce=false', 'deploy', 'v2'],
        ['-coalesce', 'deploy', '-coalesce=false'],
      ]) {
        const { theirs, ours } = await both(a, ['event', ...args]);
        expect({ ...ours, stderr: ours.stderr.replace(/^Warning: -coalesce follows.*/s, '') }).toEqual(
          theirs,
        );
      }
      await until('the event to arrive at b', () => b.logs().includes('user-event: deploy'));
    });

    // Serf's command always waits for the timeout, which must leave a busy machine time to respond.
    it.concurrent.each([
      [['load']],
      [['-node=a', 'load', 'payload']],
      [['-tag', 'role=web', '-no-ack', 'load']],
      [['-relay-factor=1', '-timeout=5s', 'load']],
      [['-timeout', '4500ms', 'nothing']],
    ])('query %j prints the same lines', async (args) => {
      const { theirs, ours } = await bothQuerying(a, ['query', ...args]);
      expect(bag(ours.stdout)).toEqual(bag(theirs.stdout));
      // Only reeve agents report that they have no handler.
      expect(ours.code).toBe(args.includes('nothing') && a.kind === 'reeve' ? 4 : 0);
    });

    it.concurrent.each([[['-timeout=4s', 'load']], [['-timeout=500ms', '-no-ack', 'nothing']]])(
      'query -format=json %j prints the same object',
      async (args) => {
        const { theirs, ours } = await bothQuerying(a, ['query', '-format=json', ...args]);
        const sorted = (text: string): unknown => {
          const { Acks, ...rest } = JSON.parse(text);
          return { ...rest, Acks: Acks?.sort() ?? null };
        };
        expect(sorted(ours.stdout)).toEqual(sorted(theirs.stdout));
      },
    );

    it('tags sets and deletes tags as Serf does', async () => {
      const set = await b.cli(['tags', '-set', 'x=1', '-set', 'y=2=3'], { via: 'reeve' });
      expect(set).toEqual({ code: 0, stdout: 'Successfully updated agent tags\n', stderr: '' });
      expect(await b.cli(['tags', '-delete', 'x'], { via: 'reeve' })).toEqual(set);
      expect((await b.members()).get(b.name)?.tags).toEqual({ y: '2=3' });
      expect(await b.cli(['tags', '-delete', 'y'], { via: 'serf' })).toEqual(set);
    });

    it('join prints the same output on success and on failure', async () => {
      const good = await both(a, ['join', b.ip, `${net}.1.99`]);
      expect(good.ours).toEqual(good.theirs);
      expect(good.ours.stdout).toBe('Successfully joined cluster by contacting 1 nodes.\n');
      const bad = await both(a, ['join', '-replay', `${net}.1.99`]);
      expect(bad.ours.code).toBe(1);
      // reeve prints Serf's error message, followed by a suggested fix.
      expect(errorOf(bad.ours).startsWith(`${errorOf(bad.theirs)}\n`)).toBe(true);
    });

    it('reachability contacts all live members', async () => {
      const { theirs, ours } = await bothQuerying(a, ['reachability']);
      expect(ours).toEqual(theirs);
      expect(ours.stdout).toContain('Successfully contacted all live nodes');
      const verbose = await a.cli(['reachability', '-verbose'], { via: 'reeve' });
      expect(verbose.stdout).toMatch(
        /\n\tAck from 'a'(\n.*)*\nQuery time: \d+\.\d\d sec, time to last response: /,
      );
    });

    it('rtt prints the same estimate', async () => {
      const estimate = async (via: 'serf' | 'reeve', ...nodes: string[]) => {
        const { stdout } = await a.cli(['rtt', ...nodes], { via });
        const found = /^Estimated (.*) <-> (.*) rtt: (\d+\.\d{3}) ms\n$/.exec(stdout);
        return { from: found?.[1], to: found?.[2], ms: Number(found?.[3]) };
      };
      // Coordinates move with every probe; the two requests must fall between the same probes. Serf's command
      // starts faster, so it runs second.
      await until('equal estimates', async () => {
        const ours = await estimate('reeve', b.name);
        const theirs = await estimate('serf', b.name);
        expect(ours).toEqual(theirs);
        expect(ours).toMatchObject({ from: b.name, to: 'a' });
        return true;
      });
      const { theirs, ours } = await both(a, ['rtt', 'a', 'zzz']);
      expect(errorOf(ours)).toBe(errorOf(theirs));
      expect(ours.code).toBe(1);
    });

    it.each([
      [['event', 'x'.repeat(600)]],
      [['query', '_serf_x']],
      [['query', '-format=xml', 'x']],
      [['members', '-format=xml']],
      [['members', '-name=(']],
      [['info', '-format=xml']],
      [['keys', '-list']],
      [['keys', '-install=nonsense!']],
      [['rtt']],
      [['rtt', 'a', 'b', 'c']],
      [['tags', '-set=foo']],
      [['tags', '-set', `big=${'x'.repeat(600)}`]],
      [['monitor', '-log-level=ZZ']],
      [['members', `-rpc-addr=${net}.1.99:7373`]],
    ])('%j fails with the same message', async (args) => {
      const { theirs, ours } = await both(a, args);
      expectSameFailure(ours, theirs);
    });

    it('monitor shows the backlog and events, and exits with 0 when interrupted', async () => {
      const monitor = spawnReeve(['monitor', '-log-level=debug', `-rpc-addr=${a.rpcAddr}`]);
      await until('the backlog', () => monitor.output().includes('agent.ipc: Accepted client'));
      await a.cli(['event', '-coalesce=false', 'watched', 'pay']);
      await until(
        'the event',
        () =>
          monitor.output().includes('Event Info:\n\tEvent: "user"\n\tLTime: ') &&
          monitor.output().includes('Payload: []byte{0x70, 0x61, 0x79}'),
      );
      const code = new Promise((resolve) => monitor.once('close', resolve));
      monitor.kill('SIGINT');
      expect(await code).toBe(0);
    });

    it('a reader that exits early ends the stream without an error', async () => {
      const monitor = spawnReeve(['monitor', '-log-level=debug', `-rpc-addr=${a.rpcAddr}`]);
      await until('the backlog', () => monitor.output() !== '');
      const code = new Promise((resolve) => monitor.once('close', resolve));
      let complaint = '';
      monitor.stderr?.on('data', (chunk: Buffer) => {
        complaint += chunk.toString();
      });
      monitor.stdout?.destroy();
      await a.cli(['members']);
      expect(await code).toBe(0);
      expect(complaint).toBe('');
    });
  });

  describe('removing members', () => {
    it('force-leave marks a member as left, -prune removes a member, and leave stops the agent', async () => {
      const seed = await start({ name: 'seed', ip: `${net}.2.1` });
      // The witness confirms the seed's suspicions. Without confirmation, the suspicion timeout is six times as long.
      const joiner = (name: string, host: number): Promise<Daemon> =>
        start({ name, ip: `${net}.2.${host}`, args: [`-join=${seed.ip}`] });
      const [lost, gone] = await Promise.all([joiner('lost', 2), joiner('gone', 3)]);
      for (const { name } of [lost, gone]) await waitForMember(seed, name, 'alive');
      // The witness joins last, so that it learns the other members from the join. Gossip might not reach it.
      const witness = await joiner('witness', 4);
      await waitForMember(seed, witness.name, 'alive');
      await until('the witness to know everyone', async () => (await witness.members()).size === 4);
      lost.kill('SIGKILL');
      gone.kill('SIGKILL');
      await waitForMember(seed, 'lost', 'failed', 60_000);
      await waitForMember(seed, 'gone', 'failed', 60_000);
      const done = { code: 0, stdout: '', stderr: '' };
      expect(await seed.cli(['force-leave', 'lost'], { via: 'reeve' })).toEqual(done);
      await waitForMember(seed, 'lost', 'left');
      expect(await seed.cli(['force-leave', '-prune', 'gone'], { via: 'reeve' })).toEqual(done);
      await until('the pruned member to be forgotten', async () => !(await seed.members()).has('gone'));

      const monitor = spawnReeve(['monitor', `-rpc-addr=${seed.rpcAddr}`]);
      await until('the monitor', () => monitor.output() !== '');
      const watched = new Promise((resolve) => monitor.once('close', resolve));
      expect(await seed.cli(['leave'], { via: 'reeve' })).toEqual({
        code: 0,
        stdout: 'Graceful leave complete\n',
        stderr: '',
      });
      expect(await seed.gone).toBe(0);
      expect(await watched).toBe(1);
      expect(monitor.output()).toContain(
        'Remote side ended the monitor! This usually means that the remote side',
      );
    });
  });

  describe('keys', () => {
    it('prints the same output during a key rotation in an encrypted cluster', async () => {
      const [first, second] = [
        Buffer.alloc(32, 1).toString('base64'),
        Buffer.alloc(32, 2).toString('base64'),
      ];
      const one = await start({ name: 'one', ip: `${net}.3.1`, args: [LAN, `-encrypt=${first}`] });
      const two = await start({
        name: 'two',
        ip: `${net}.3.2`,
        args: [LAN, `-encrypt=${first}`, `-join=${one.ip}`],
      });
      await waitForMember(one, two.name, 'alive');
      for (const args of [
        [`-install=${second}`],
        ['-list'],
        [`-use=${second}`],
        [`-remove=${first}`],
        ['-list'],
      ]) {
        const ours = await one.cli(['keys', ...args], { via: 'reeve' });
        const theirs = await one.cli(['keys', ...args], { via: 'serf' });
        expect(bag(ours.stdout), args.join()).toEqual(bag(theirs.stdout));
        expect(ours.code).toBe(0);
      }
      const failed = await both(one, ['keys', `-remove=${second}`]);
      expect(bag(errorOf(failed.ours))).toEqual(bag(errorOf(failed.theirs)));
      expect(failed.ours.code).toBe(1);
    });
  });

  describe('authentication', () => {
    const folder = mkdtempSync(join(tmpdir(), 'reeve-interop-'));
    afterAll(() => removeFolder(folder));

    it('accepts the key from a flag or the environment, and reports a missing or wrong key', async () => {
      const file = join(folder, 'auth.json');
      writeFileSync(file, JSON.stringify({ rpc_auth: 'sesame' }));
      const agent = await start({ name: 'guarded', ip: `${net}.4.1`, args: [`-config-file=${file}`] });
      for (const [args, env] of [
        [['members', '-rpc-auth=sesame'], {}],
        [['members'], { SERF_RPC_AUTH: 'sesame' }],
      ] as const) {
        const { theirs, ours } = await both(agent, args, env);
        expect(rows(ours.stdout)).toEqual(rows(theirs.stdout));
        expect(ours.code).toBe(0);
      }
      for (const command of ['members', 'info', 'leave', 'reachability', 'monitor']) {
        const { theirs, ours } = await both(agent, [command]);
        expect(ours.code).toBe(1);
        expect(errorOf(ours).split('\n')[0]).toBe(errorOf(theirs));
      }
      const wrong = await both(agent, ['members', '-rpc-auth=nope']);
      expect(errorOf(wrong.ours)).toBe(errorOf(wrong.theirs));
      expect(wrong.ours.code).toBe(1);
    });
  });
}
