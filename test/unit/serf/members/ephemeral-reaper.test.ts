import { expect, it } from 'vitest';
import { EPHEMERAL_TIMEOUT_MS, ephemeralTags } from '../../../../src/events/ephemeral.ts';
import { EphemeralReaper } from '../../../../src/serf/members/ephemeral-reaper.ts';
import type { SerfMemberView } from '../../../../src/serf/members/table.ts';
import { bench } from '../../../support/machines/serf-parts.ts';

/** A name that starts with `e` is ephemeral. */
const host = (name: string, status: string, leaveTime = 0) => ({
  name,
  status,
  leaveTime,
  tags: ephemeralTags(name.startsWith('e')),
});

function setup(peerStatus: string) {
  const { context, wake, deadlines } = bench();
  const peer = host('peer', peerStatus);
  let hosts = [
    host('me', 'alive'),
    peer,
    host('db', 'failed'),
    host('e1', 'failed'),
    host('e2', 'left', 20_000),
  ];
  const view = {
    values: () => hosts,
    get failed() {
      return hosts.filter(({ status }) => status === 'failed');
    },
    get left() {
      return hosts.filter(({ status }) => status === 'left');
    },
  };
  const removed: string[] = [];
  const reaper = new EphemeralReaper(context, view as unknown as SerfMemberView, (_now, name) => {
    removed.push(name);
    hosts = hosts.filter((other) => other.name !== name);
  });
  return { reaper, peer, removed, wake, deadlines };
}

it('removes each absent ephemeral host soon after its timeout, and keeps other hosts', () => {
  const { reaper, removed, wake, deadlines } = setup('alive');
  reaper.reap(30_000);
  expect(deadlines.next()).toBeGreaterThanOrEqual(EPHEMERAL_TIMEOUT_MS);
  wake(EPHEMERAL_TIMEOUT_MS + 5_000);
  expect(removed).toEqual(['e1']);
  wake(EPHEMERAL_TIMEOUT_MS + 25_000);
  expect([removed, deadlines.size]).toEqual([['e1', 'e2'], 0]);
});

it('removes no host during a partition, and resumes some time after the partition has healed', () => {
  const { reaper, peer, removed } = setup('failed');
  reaper.reap(EPHEMERAL_TIMEOUT_MS);
  peer.status = 'alive';
  reaper.reap(EPHEMERAL_TIMEOUT_MS + 5_000);
  expect(removed).toEqual([]);
  reaper.reap(EPHEMERAL_TIMEOUT_MS + 60_000);
  expect(removed).toEqual(['e1', 'e2']);
});

it('is not delayed by a partition that heals before any host is due', () => {
  const { reaper, peer, removed } = setup('failed');
  reaper.reap(EPHEMERAL_TIMEOUT_MS - 1);
  peer.status = 'alive';
  reaper.reap(EPHEMERAL_TIMEOUT_MS);
  expect(removed).toEqual(['e1']);
});
