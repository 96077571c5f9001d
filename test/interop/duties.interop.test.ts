import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { DutyList } from '../../src/api/duties.ts';
import { type Daemon, startReeve, startSerf, stopAll, waitForMember } from '../support/agents.ts';
import { describeWithSerf } from '../support/interop.ts';
import { removeFolder } from '../support/remove-folder.ts';
import { until } from '../support/until.ts';

/**
 * A duty over the life of a small cluster with an agent of Serf in it, which offers the duty by its tags, too, and counts for the
 * quorum.
 */

const NAMES = ['one', 'two', 'three'] as const;
/** Longer than a restart takes on a busy machine. */
const GRACE_S = 5;

describeWithSerf('a duty among real agents', () => {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-duties-'));
  const told = join(folder, 'told');
  const agents = new Map<string, Daemon>();
  let serf: Daemon;

  const start = async (name: string): Promise<void> => {
    const ip = `127.87.1.${NAMES.indexOf(name as (typeof NAMES)[number]) + 1}`;
    const state = join(folder, name);
    mkdirSync(state, { recursive: true });
    const run = `echo "$SERF_SELF_NAME $SERF_EVENT $REEVE_DUTY_EPOCH" >> ${told}`;
    const config = { state_dir: state, duties: { vip: { run, grace: `${GRACE_S}s`, quorum: '50%' } } };
    writeFileSync(`${state}.json`, JSON.stringify(config));
    // Ownership travels in tags, and the local profile's two transmissions miss a member by chance.
    const args = [
      '-profile=lan',
      `-config-file=${state}.json`,
      '-retry-join=127.87.1.1',
      '-retry-interval=1s',
    ];
    agents.set(name, await startReeve({ name, ip, args }));
  };

  beforeAll(async () => {
    for (const name of NAMES) await start(name);
    serf = await startSerf({
      name: 'old',
      ip: '127.87.1.9',
      args: [
        '-profile=lan',
        '-join=127.87.1.1',
        '-tag',
        'duties=vip:1000',
        '-tag',
        'duty.vip=999999999999999',
      ],
    });
  }, 120_000);

  afterAll(async () => {
    await stopAll();
    removeFolder(folder);
  });

  /** What the program heard, each line as `one duty-acquired EPOCH`. */
  const heard = (): string[] => readFileSync(told, 'utf8').trimEnd().split('\n');

  /** The one owner that all living agents agree on, once its program has heard; not `former`. */
  function owner(former?: string): Promise<string> {
    return until('all agents to agree on a new owner', async () => {
      const lists = await Promise.all(
        [...agents.values()].map(
          async (agent) => JSON.parse((await agent.cli(['duty', '-json'])).stdout) as DutyList,
        ),
      );
      const owners = lists.map(({ duties }) => duties.flatMap((duty) => duty.owners.map(({ node }) => node)));
      const [name = ''] = owners[0] ?? [];
      const isAgreed = name !== former && owners.every((one) => one.length === 1 && one[0] === name);
      const isTold = heard()
        .findLast((line) => line.startsWith(`${name} `))
        ?.includes('duty-acquired');
      return isAgreed && isTold === true ? name : undefined;
    });
  }

  it('has one owner, which the Serf agent sees by its tag; the Serf agent is never the owner', async () => {
    const name = await owner();
    expect(NAMES).toContain(name);
    const seen = await until('Serf to see the owner', async () => {
      const tags = (await serf.members()).get(name)?.tags ?? {};
      return tags['duty.vip'] === undefined ? undefined : tags;
    });
    expect(seen).toMatchObject({ duties: 'vip', 'duty.vip': expect.stringMatching(/^\d{13}$/) });
  });

  it('moves to another member manually, whose program is notified after the old owner released it', async () => {
    const former = await owner();
    const next = NAMES.find((name) => name !== former) ?? '';
    const moved = await agents.get(former)?.cli(['duty', 'move', 'vip', next]);
    expect([moved?.code, moved?.stderr]).toEqual([0, '']);
    expect(await owner(former)).toBe(next);
    expect(
      heard()
        .slice(-2)
        .map((line) => line.split(' ').slice(0, 2).join(' ')),
    ).toEqual([`${former} duty-lost`, `${next} duty-acquired`]);
    const refused = await agents.get(former)?.cli(['duty', 'move', 'vip', 'old']);
    expect([refused?.code, refused?.stderr]).toEqual([
      1,
      expect.stringContaining('is not a candidate for this duty'),
    ]);
  });

  it('runs a cron job only on the owner', async () => {
    const name = await owner();
    const codes = await Promise.all(
      NAMES.map(async (one) => {
        const words = [
          'run-if-owner',
          `-rpc-addr=${agents.get(one)?.rpcAddr}`,
          'vip',
          '--',
          'sh',
          '-c',
          'exit 9',
        ];
        return (await agents.get(one)?.cli(words))?.code;
      }),
    );
    expect(codes).toEqual(NAMES.map((one) => (one === name ? 9 : 0)));
  });

  it('stays where it is when the agent is killed and started again', async () => {
    const name = await owner();
    const before = heard();
    agents.get(name)?.kill('SIGKILL');
    await agents.get(name)?.gone;
    await start(name);
    await until('its program to be told once more', () => heard().length > before.length);
    expect(heard()).toEqual([...before, before.at(-1)]);
    expect(await owner()).toBe(name);
  });

  it('fails over with a higher epoch when the owner is killed permanently or leaves', async () => {
    for (const signal of ['SIGKILL', 'SIGINT'] as const) {
      const name = await owner();
      const before = Number(heard().at(-1)?.split(' ')[2]);
      const gone = agents.get(name);
      agents.delete(name);
      gone?.kill(signal);
      const [watcher] = agents.values();
      if (watcher !== undefined) await waitForMember(watcher, name, signal === 'SIGINT' ? 'left' : 'failed');
      const next = await owner(name);
      expect(
        Number(
          heard()
            .findLast((line) => line.startsWith(next))
            ?.split(' ')[2],
        ),
      ).toBeGreaterThan(before);
    }
    const [, last] = heard().toReversed();
    expect(last).toMatch(/ duty-lost \d+$/);
  });
});
