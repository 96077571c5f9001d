import { chmodSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import {
  type Daemon,
  type Finished,
  type Kind,
  reeveCli,
  startReeve,
  startSerf,
  stopAll,
  waitForMember,
} from '../support/agents.ts';
import { describeWithSerf } from '../support/interop.ts';
import { until } from '../support/until.ts';
import { keysIn, keyText, startLoad, writeKeys } from './keys-support.ts';
import { scratchFolder } from './mixed.ts';

/** The starts of four members, with the settling of a cluster. */
const LONG_MS = 180_000;

afterEach(stopAll);

const [K1, K2, K3, K4, K5] = [1, 2, 3, 4, 5].map(keyText) as [string, string, string, string, string];

/** A member with a keyring file of its own. */
interface Keyed extends Daemon {
  readonly file: string;
  keys(...args: readonly string[]): (via: Kind) => Promise<Finished>;
}

async function startKeyed(kind: Kind, name: string, ip: string, file: string, seed?: Daemon): Promise<Keyed> {
  // With the local profile's two transmissions a query misses one of four members now and then, as in Serf.
  const args = [`-keyring-file=${file}`, '-profile=lan', ...(seed === undefined ? [] : [`-join=${seed.ip}`])];
  const daemon = await (kind === 'serf' ? startSerf : startReeve)({ name, ip, args });
  const keys =
    (...words: readonly string[]) =>
    (via: Kind) =>
      daemon.cli(['keys', ...words], { via });
  return { ...daemon, file, keys };
}

async function startMixed(
  net: string,
  ...keys: readonly string[]
): Promise<Record<'s1' | 's2' | 'r1' | 'r2', Keyed>> {
  const folder = scratchFolder();
  const start = async (kind: Kind, name: string, host: number, seed?: Daemon): Promise<Keyed> => {
    const file = join(folder, `${name}.json`);
    writeKeys(file, ...keys);
    return startKeyed(kind, name, `${net}.${host}`, file, seed);
  };
  const s1 = await start('serf', 's1', 1);
  const r1 = await start('reeve', 'r1', 2, s1);
  const s2 = await start('serf', 's2', 3, r1);
  const r2 = await start('reeve', 'r2', 4, s1);
  const all = [s1, r1, s2, r2];
  for (const one of all) for (const other of all) await waitForMember(one, other.name, 'alive');
  return { s1, s2, r1, r2 };
}

const DONE = {
  install: '==> Installing key on all members...\n==> Successfully installed key!\n',
  use: '==> Changing primary key on all members...\n==> Successfully changed primary key!\n',
  remove: '==> Removing key on all members...\n==> Successfully removed key!\n',
  list: '==> Asking all members for installed keys...\n==> Keys gathered, listing cluster keys...\n\n',
} as const;

describeWithSerf('keys in a mixed cluster', () => {
  it(
    'rotate from either agent with either CLI under load, with no lost events, no failures and equal files',
    async () => {
      const { s1, s2, r1, r2 } = await startMixed('127.101.1', K1);
      const all = [s1, s2, r1, r2];
      const load = await startLoad(all, 'rotation');
      const turns: readonly [Keyed, Kind, string, string][] = [
        [r1, 'reeve', K1, K2],
        [s1, 'serf', K2, K3],
        [r2, 'serf', K3, K4],
        [s2, 'reeve', K4, K5],
      ];
      for (const [node, via, old, next] of turns) {
        const turn = `${via}'s command line at ${node.name}`;
        const run = async (args: readonly string[], stdout: string): Promise<void> => {
          expect(await node.keys(...args)(via), turn).toEqual({ code: 0, stdout, stderr: '' });
          await load.twoRounds();
        };
        await run([`-install=${next}`], DONE.install);
        for (const { file } of all) expect(keysIn(file)).toEqual([old, next]);
        await run([`-use=${next}`], DONE.use);
        for (const { file } of all) expect(keysIn(file)).toEqual([next, old]);
        await run([`-remove=${old}`], DONE.remove);
        for (const { file } of all) expect(keysIn(file)).toEqual([next]);
        const listed = await node.keys('-list')(via);
        expect(listed.stdout.trimEnd(), turn).toBe(`${DONE.list}${next}  [4/4]`);
      }
      const { sent, faults } = await load.stop();
      expect(faults).toEqual([]);
      expect(sent).toBeGreaterThan(50);
      for (const node of all) {
        expect(statSync(node.file).mode & 0o777).toBe(0o600);
        for (const { status } of (await node.members()).values()) expect(status).toBe('alive');
      }
    },
    LONG_MS,
  );

  it(
    'reeve does not remove a key until every member has confirmed the new one, with either CLI, unless forced',
    async () => {
      const { s1, s2, r1, r2 } = await startMixed('127.101.2', K1);
      expect(await r1.keys(`-install=${K2}`)('reeve')).toMatchObject({ code: 0 });
      s2.kill('SIGKILL');
      await s2.gone;
      for (const node of [s1, r1, r2]) await waitForMember(node, 's2', 'failed');
      expect(await r1.keys(`-use=${K2}`)('reeve')).toMatchObject({ code: 0 });

      const refusal = (why: string): string =>
        `failed:  s2  ${why}\n\nError removing key: key not removed: s2 did not confirm the primary key and could be ` +
        'locked out. Repeat -install and -use for the primary key, run force-leave for members that are gone, or override this check with -force\n';
      const isRefused = async (why: string, warning = ''): Promise<void> => {
        const ours = await r1.keys(`-remove=${K1}`)('reeve');
        expect(ours).toEqual({
          code: 1,
          stdout: '==> Removing key on all members...\n',
          stderr: warning + refusal(why),
        });
        const theirs = await r2.keys(`-remove=${K1}`)('serf');
        expect(theirs).toEqual({
          code: 1,
          stdout: `==> Removing key on all members...\n${refusal(why)}`,
          stderr: '',
        });
        for (const { file } of [s1, r1, r2]) expect(keysIn(file)).toEqual([K2, K1]);
      };
      await isRefused(
        'has failed, so its keys are unknown',
        "warning: s2 is absent and expected back, and misses key changes. If it cannot rejoin, run 'reeve join -force TOKEN' on it.\n",
      );

      // For a moment the change of the key is still passed on, also to whoever returns.
      for (const node of [s1, r1, r2]) {
        await until(`the query queue of ${node.name} to drain`, async () =>
          (await node.cli(['info'], { via: 'serf' })).stdout.includes('query_queue = 0\n'),
        );
      }
      const back = await startKeyed('serf', 's2', s2.ip, s2.file, r1);
      for (const node of [s1, r1, r2]) await waitForMember(node, 's2', 'alive');
      await isRefused('still encrypts with the key to be removed');

      expect(await r2.keys(`-use=${K2}`)('serf')).toMatchObject({ code: 0 });
      expect(await r2.keys(`-remove=${K1}`)('serf')).toMatchObject({ code: 0, stdout: DONE.remove });
      for (const { file } of [s1, r1, r2, back]) expect(keysIn(file)).toEqual([K2]);

      expect(await r1.keys(`-install=${K3}`)('reeve')).toMatchObject({ code: 0 });
      back.kill('SIGKILL');
      for (const node of [s1, r1, r2]) await waitForMember(node, 's2', 'failed');
      expect(await r1.keys(`-remove=${K3}`)('reeve')).toMatchObject({ code: 1 });
      expect(await r1.keys(`-remove=${K3}`, '-force')('reeve')).toMatchObject({
        code: 0,
        stdout: DONE.remove,
      });
      for (const { file } of [s1, r1, r2]) expect(keysIn(file)).toEqual([K2]);
    },
    LONG_MS,
  );

  it(
    'a member without a keyring fails every change with its own error, and encryption stays off',
    async () => {
      const file = join(scratchFolder(), 'keys.json');
      writeKeys(file, K1);
      const open = ['-gossip-verify-incoming=false', '-gossip-verify-outgoing=false'];
      const plain = await startSerf({ name: 'plain', ip: '127.101.3.1', args: ['-profile=lan'] });
      const keyed = await startReeve({
        name: 'keyed',
        ip: '127.101.3.2',
        args: [`-keyring-file=${file}`, '-profile=lan', `-join=${plain.ip}`, ...open],
      });
      await waitForMember(plain, 'keyed', 'alive');
      const failed = (why: string, error: string): string =>
        `failed:  plain  ${why}\n\n${error}: 1/2 nodes reported failure\n`;
      const turns: readonly (readonly [readonly string[], string])[] = [
        [[`-install=${K2}`], 'Error installing key'],
        [[`-use=${K2}`], 'Error changing primary key'],
        [[`-remove=${K1}`, '-force'], 'Error removing key'],
      ];
      for (const [args, error] of turns) {
        const ours = await keyed.cli(['keys', ...args]);
        expect(ours.stderr).toBe(failed('No keyring to modify (encryption not enabled)', error));
        expect(ours.code).toBe(1);
        if (args.length > 1) continue;
        const theirs = await keyed.cli(['keys', ...args], { via: 'serf' });
        expect(theirs.stdout.split('\n').slice(1).join('\n')).toBe(ours.stderr);
      }
      const listed = await keyed.cli(['keys', '-list']);
      expect(listed.stderr).toBe(
        failed('Keyring is empty (encryption not enabled)', 'Failed to gather member keys'),
      );

      // Both kinds of agent without keys: the same answer by each, whoever asks.
      const bare = await startReeve({
        name: 'bare',
        ip: '127.101.3.3',
        args: ['-profile=lan', `-join=${plain.ip}`],
      });
      await waitForMember(bare, 'keyed', 'alive');
      await waitForMember(plain, 'bare', 'alive');
      const asked = await Promise.all(
        [plain, bare].map((daemon) => daemon.cli(['keys', `-install=${K3}`], { via: 'serf' })),
      );
      for (const { stdout } of asked) {
        expect(stdout).toContain('failed:  plain  No keyring to modify (encryption not enabled)');
        expect(stdout).toContain('failed:  bare   No keyring to modify (encryption not enabled)');
        expect(stdout).toContain('Error installing key: 2/3 nodes reported failure');
      }
      expect((await bare.cli(['info'])).stdout).toContain('encrypted = false');
    },
    LONG_MS,
  );
});

describe('a keyring file', () => {
  it('that every user can read is refused at the start, and read once it is private', async () => {
    const file = join(scratchFolder(), 'keys.json');
    writeKeys(file, K1);
    chmodSync(file, 0o644);
    const args = [
      'run',
      '-node=open',
      '-bind=127.101.4.1',
      '-rpc-addr=127.101.4.1:7373',
      `-keyring-file=${file}`,
    ];
    const refused = await reeveCli(args);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toBe(
      `==> Failed to setup the Serf agent: Keyring file ${file} is accessible to every user (mode 0644); run: chmod 600 ${file}\n`,
    );
    chmodSync(file, 0o600);
    // With the local profile the key query times out after 1.6 seconds, which a slow write of the file can exceed.
    const agent = await startReeve({
      name: 'open',
      ip: '127.101.4.1',
      args: [`-keyring-file=${file}`, '-profile=lan'],
    });
    expect(agent.logs()).toContain('Encrypted: true');
    expect(await agent.cli(['keys', `-install=${K2}`])).toMatchObject({ code: 0, stdout: DONE.install });
    expect(keysIn(file)).toEqual([K1, K2]);
  });
});
