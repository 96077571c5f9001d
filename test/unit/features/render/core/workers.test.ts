import { expect, it } from 'vitest';
import {
  hasLoaded,
  hungWorker,
  loadState,
  workersOf,
} from '../../../../../src/features/render/core/workers.ts';

const status = (name, { caught = '4a07', blocked = '0000', pending = '0000' } = {}) =>
  `Name:\t${name}\nShdPnd:\t000000000000${pending}\nSigBlk:\t000000000000${blocked}\nSigCgt:\t000000018001${caught}\n`;
const haproxy = (pid, name = 'haproxy') => ({ pid, name, title: '/usr/sbin/haproxy -Ws' });
const nginx = (pid, title = 'worker process') => ({ pid, name: 'nginx', title: `nginx: ${title}` });
const HAPROXY = status('haproxy');
const NGINX = status('nginx');

it.each([
  ['HAProxy with its old worker', [HAPROXY], [haproxy(1)], 'stayed'],
  ['HAProxy with a lingering and a new worker', [HAPROXY], [haproxy(1), haproxy(3)], 'loaded'],
  ['HAProxy with another new child', [HAPROXY], [haproxy(1), haproxy(3, 'dataplaneapi')], 'stayed'],
  [
    'HAProxy with a worker that may still fail',
    [status('haproxy', { caught: '4207' }), HAPROXY],
    [haproxy(3)],
    'loading',
  ],
  ['nginx with a respawned worker', [NGINX], [nginx(1), nginx(3)], 'stayed'],
  [
    'nginx with a lingering and a new worker',
    [NGINX],
    [nginx(1, 'worker process is shutting down'), nginx(3)],
    'loaded',
  ],
  ['nginx with only a new cache manager', [NGINX], [nginx(3, 'cache manager process')], 'stayed'],
  ['a busy nginx', [NGINX, status('nginx', { blocked: '6a07' })], [nginx(3)], 'loading'],
  ['nginx with a queued reload', [status('nginx', { pending: '0001' })], [nginx(3)], 'loading'],
  ['a master that has exited', [''], [], 'loaded'],
  ['HAProxy that exits between the two reads', [HAPROXY, ''], [], 'loading'],
])('judges %s', (_title, statuses, children, expected) => {
  expect(loadState([1, 2], workersOf({ statuses, children }))).toBe(expected);
});

it.each([
  [[2, 3, 4], 2],
  [[1, 2], undefined],
])('finds the hung one among the nginx workers %j', (pids, hung) => {
  expect(hungWorker([1, 2], { program: 'nginx', pids, isLoading: false })).toBe(hung);
});

it('does not confirm a reload that nginx has queued behind another load', () => {
  const nginx = (pid: number, isLoading: boolean) => ({ program: 'nginx', pids: [pid], isLoading }) as const;
  expect(hasLoaded([1], nginx(2, true), nginx(1, false))).toBe(false);
  expect(hasLoaded([1], nginx(2, true), nginx(2, false))).toBe(true);
});
