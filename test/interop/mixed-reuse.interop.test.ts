import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, expect, it } from 'vitest';
import { stopAll } from '../support/agents.ts';
import { until } from '../support/until.ts';
import { describeMixed, memberOf, scratchFolder, startNode, waitForAll, waitForRetryJoin } from './mixed.ts';

afterAll(stopAll);

/** Reaping runs every 15 seconds, after a failure that took some more. */
const REAPED_WITHIN_MS = 60_000;
const PAST_RECLAIM_TIME_MS = 1_500;

describeMixed('reuse of names and addresses in a mixed cluster', (real) => {
  describe.concurrent('in clusters of both kinds', () => {
    it('a Serf agent that reeve has reaped is rediscovered without a join', async () => {
      const file = join(scratchFolder(), 'reap.json');
      writeFileSync(file, JSON.stringify({ reconnect_interval: '2s', reconnect_timeout: '1s' }));
      const finder = await startNode(real, 'reeve', {
        name: 'finder',
        ip: real.ip(91, 1),
        args: [`-config-file=${file}`],
      });
      const lost = { name: 'lost', ip: real.ip(91, 2) };
      const first = await startNode(real, 'serf', { ...lost, args: [`-join=${finder.ip}`] });
      await waitForAll([finder, first], ['finder', 'lost'], 'alive');
      first.kill('SIGKILL');
      await until('the reap', () => finder.seen.history('lost').includes('reap'), REAPED_WITHIN_MS);
      await first.gone;
      const second = await startNode(real, 'serf', lost);
      await waitForAll([finder, second], ['finder', 'lost'], 'alive');
      const told = (): string => finder.seen.history('lost').join(' ');
      await until('its return to be told', () => told() === 'join failed reap join');
    });

    it('a real agent under a new name at a failed address retires the old name here', async () => {
      const ours = await startNode(real, 'reeve', { name: 'ours', ip: real.ip(92, 1) });
      const place = real.ip(92, 2);
      const before = await startNode(real, 'serf', { name: 'before', ip: place, args: [`-join=${ours.ip}`] });
      await waitForAll([ours, before], ['ours', 'before'], 'alive');
      before.kill('SIGKILL');
      await waitForAll([ours], ['before'], 'failed');
      await before.gone;
      await startNode(real, 'serf', { name: 'after', ip: place, args: [`-join=${ours.ip}`] });
      await waitForAll([ours], ['after'], 'alive');
      expect((await ours.members()).has('before')).toBe(false);
      await until('the reap', () => ours.seen.history('before').includes('reap'));
    });

    it.each([
      ['reconnect', 1, []],
      ['search for a configured seed', 11, [`-retry-join=${real.ip(94, 12)}`, '-retry-interval=1s']],
    ])('a %s does not merge with a Serf cluster that reuses the address', async (kind, host, args) => {
      const file = join(scratchFolder(), 'reconnect.json');
      writeFileSync(file, JSON.stringify({ reconnect_interval: '1s' }));
      const [place, seed] = [real.ip(94, host + 1), real.ip(94, host + 2)];
      const before = await startNode(real, 'serf', { name: 'before', ip: place });
      const ours = await startNode(real, 'reeve', {
        name: 'ours',
        ip: real.ip(94, host),
        args: [`-config-file=${file}`, `-join=${place}`, ...args],
      });
      const other = await startNode(real, 'serf', { name: 'other', ip: seed });
      // A `-retry-join` that has not succeeded yet would join any cluster at the address.
      if (kind !== 'reconnect') await waitForRetryJoin(ours);
      before.kill('SIGKILL');
      await waitForAll([ours], ['before'], 'failed');
      await before.gone;
      // A Serf agent that has not joined its own cluster yet would count as the seed's replacement.
      ours.kill('SIGSTOP');
      const reuser = await startNode(real, 'serf', { name: 'reuser', ip: place, args: [`-join=${seed}`] });
      await waitForAll([other, reuser], ['other', 'reuser'], 'alive');
      ours.kill('SIGCONT');
      await until('the refusal', () =>
        kind === 'reconnect'
          ? /unexpected node before/.test(reuser.logs())
          : ours.logs().includes('belongs to another cluster'),
      );
      expect([...(await ours.members()).keys()].sort()).toEqual(['before', 'ours']);
      expect([...(await reuser.members()).keys()].sort()).toEqual(['other', 'reuser']);
    });

    it('a real agent that failed comes back at another address after the reclaim time', async () => {
      const ours = await startNode(real, 'reeve', {
        name: 'ours',
        ip: real.ip(93, 1),
        args: ['-dead-node-reclaim-time=1s'],
      });
      const args = [`-join=${ours.ip}`];
      const before = await startNode(real, 'serf', { name: 'mover', ip: real.ip(93, 2), args });
      await waitForAll([ours, before], ['ours', 'mover'], 'alive');
      before.kill('SIGKILL');
      await waitForAll([ours], ['mover'], 'failed');
      // The delay is the stimulus: the reclaim time must have passed.
      await sleep(PAST_RECLAIM_TIME_MS);
      await startNode(real, 'serf', { name: 'mover', ip: real.ip(93, 3), args });
      await waitForAll([ours], ['mover'], 'alive');
      expect((await memberOf(ours, 'mover')).addr).toBe(`${real.ip(93, 3)}:7946`);
      expect(ours.logs()).not.toContain('Conflicting address');
    });
  });
});
