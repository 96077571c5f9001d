import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type Daemon, startReeve, startSerf, stopAll, waitForMember } from '../support/agents.ts';
import { describeWithSerf } from '../support/interop.ts';
import { removeFolder } from '../support/remove-folder.ts';
import { until } from '../support/until.ts';
import { retryJoinFlags, waitForRetryJoin } from './mixed.ts';

/** What signals do to a real agent and to ours: exit codes, what is printed, and what a peer makes of it. */

const folder = mkdtempSync(join(tmpdir(), 'signals-'));
afterAll(async () => {
  await stopAll();
  removeFolder(folder);
});

interface Case {
  readonly title: string;
  readonly config: object;
  readonly signals: readonly NodeJS.Signals[];
  /** Whether a peer sees a leave in the end, and not a failure. */
  readonly leaves: boolean;
}

const CASES: readonly Case[] = [
  { title: 'INT leaves', config: {}, signals: ['SIGINT'], leaves: true },
  { title: 'TERM stops at once', config: {}, signals: ['SIGTERM'], leaves: false },
  {
    title: 'TERM with leave_on_terminate leaves',
    config: { leave_on_terminate: true },
    signals: ['SIGTERM'],
    leaves: true,
  },
  {
    title: 'INT with skip_leave_on_interrupt stops',
    config: { skip_leave_on_interrupt: true },
    signals: ['SIGINT'],
    leaves: false,
  },
  {
    title: 'others do nothing',
    config: {},
    signals: ['SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO', 'SIGPWR', 'SIGINT'],
    leaves: true,
  },
  { title: 'HUP reloads, and INT then leaves', config: {}, signals: ['SIGHUP', 'SIGINT'], leaves: true },
];

/** What an agent prints once it has acted on a signal. It prints nothing for the signals that it ignores. */
const REACTIONS: Partial<Record<NodeJS.Signals, string>> = {
  SIGINT: '==> Gracefully shutting down',
  SIGHUP: '==> Reloading configuration',
};

interface Outcome {
  readonly code: number | null;
  readonly said: readonly string[];
}

async function signalled(daemon: Daemon, signals: readonly NodeJS.Signals[]): Promise<Outcome> {
  // Serf installs its signal handlers just after its last startup line. A request gives a stalled agent time to do so.
  await daemon.members();
  for (const [index, signal] of signals.entries()) {
    daemon.kill(signal);
    if (index === signals.length - 1) break;
    const reaction = REACTIONS[signal];
    if (reaction === undefined) expect((await daemon.members()).get(daemon.name)?.status).toBe('alive');
    else await until(`the reaction to ${signal}`, () => daemon.logs().includes(reaction));
  }
  const code = await daemon.gone;
  const said = daemon
    .logs()
    .split('\n')
    .filter((line) => /^==> (Caught|Gracefully|Reloading)/.test(line));
  return { code, said };
}

describeWithSerf('signals, a real agent and ours', () => {
  it.each(CASES.map((one, index) => ({ ...one, index })))(
    '$title',
    async ({ config, signals, leaves, index }) => {
      const network = `127.120.${index}.`;
      const path = join(folder, `${index}.json`);
      writeFileSync(path, JSON.stringify(config));
      // Each agent has its own peer. In one cluster, both copies of a leave could go to the other leaving agent.
      const peers = await Promise.all(
        [1, 4].map((host) => startSerf({ name: 'peer', ip: `${network}${host}` })),
      );
      const args = (host: number): string[] => [...retryJoinFlags(`${network}${host}`), '-config-file', path];
      const [real, ours] = await Promise.all([
        startSerf({ name: 'agent', ip: `${network}2`, args: args(1) }),
        startReeve({ name: 'agent', ip: `${network}3`, args: args(4) }),
      ]);
      await Promise.all([real, ours].map(waitForRetryJoin));
      await Promise.all(peers.map((peer) => waitForMember(peer, 'agent', 'alive')));
      const outcomes = await Promise.all([signalled(real, signals), signalled(ours, signals)]);
      expect(outcomes[1]).toEqual(outcomes[0]);
      // That the others see a failure takes them many seconds to be sure of, so it is not waited for here.
      for (const peer of leaves ? peers : []) await waitForMember(peer, 'agent', 'left');
      await stopAll();
    },
  );

  it('a second signal ends a leave at once', async () => {
    for (const [index, second] of (['SIGINT', 'SIGTERM', 'SIGHUP'] as const).entries()) {
      const [real, ours] = await Promise.all([
        startSerf({ name: 'real', ip: `127.120.${20 + index}.2` }),
        startReeve({ name: 'ours', ip: `127.120.${20 + index}.3` }),
      ]);
      const outcomes = await Promise.all([
        signalled(real, ['SIGINT', second]),
        signalled(ours, ['SIGINT', second]),
      ]);
      expect(outcomes[1]).toEqual(outcomes[0]);
      expect(outcomes[0].code).toBe(1);
    }
  });
});
