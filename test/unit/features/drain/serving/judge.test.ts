import { expect, it } from 'vitest';
import type { Pool, PoolServer } from '../../../../../src/feature-api/pools.ts';
import { Judge, PoolView } from '../../../../../src/features/drain/serving/judge.ts';
import type { Clock } from '../../../../../src/system/platform/clock.ts';
import type { Stores } from '../../../../../src/system/platform/stores.ts';

/** A release's statuses for other hosts, by path. Any other path has 200. */
type Release = Readonly<Record<string, number>>;

const serverOf = (node: string, ip: string): PoolServer => ({
  name: node,
  node,
  ip,
  port: 80,
  role: 'active',
  isSelected: true,
});
const WEB1 = serverOf('web1', '10.0.0.2');
const WEB2 = serverOf('web2', '10.0.0.3');
const POOL: Pool = {
  id: 'app',
  label: "backend 'app'",
  protocol: 'http',
  servers: [WEB1, WEB2],
  withdrawn: new Map(),
  wouldList: () => [],
};

/** Both servers start with the release `old`. Only web1 has sent its check. */
function rig(path: string, old: Release, checkedPort = 80) {
  let now = 0;
  const releases = new Map(POOL.servers.map(({ ip }) => [ip, old]));
  const judge = new Judge(
    {
      clock: { now: () => now, after: () => () => undefined } as unknown as Clock,
      signal: AbortSignal.any([]),
      async probeServer({ ip }, request) {
        const status = releases.get(ip)?.[request?.path ?? ''] ?? 200;
        return { outcome: 'answered', text: `HTTP ${status}`, ...(status >= 400 && { denial: status }) };
      },
    },
    { open: () => ({ save: async () => undefined }) } as unknown as Stores,
  );
  const http = { path, host: 'shop.example', isTls: false, timeoutMs: 1_000 };
  judge.learn('web1', { checks: [{ port: checkedPort, http }] });
  return async (release: Release, server = WEB1): Promise<string> => {
    now += 60_000;
    releases.set(server.ip, release);
    return (await judge.judge(new PoolView(POOL), server, { reuseMs: 0, maxAgeMs: 1_000 }, 'web1')).state;
  };
}

it.each<[string, Release, Release, string]>([
  ['/', {}, { '/': 400 }, 'failing'],
  ['/', {}, { '/': 403 }, 'failing'],
  ['/', {}, { '/': 401 }, 'serving'],
  ['/', {}, { '/': 429 }, 'serving'],
  ['/', { '/': 400 }, { '/': 400 }, 'serving'],
  ['/', { '/': 401 }, { '/': 403 }, 'serving'],
  ['/health', { '/': 404 }, { '/health': 400, '/': 400 }, 'failing'],
  ['/health', {}, { '/health': 403, '/': 403 }, 'failing'],
  ['/health', {}, { '/health': 403 }, 'serving'],
  ['/health', { '/': 404 }, { '/health': 404, '/': 404 }, 'serving'],
])('with a check of %s, judges an update from %j to %j as %s', async (path, old, release, state) => {
  const stateWith = rig(path, old);
  expect([await stateWith(old), await stateWith(release), await stateWith(old)]).toEqual([
    'serving',
    state,
    'serving',
  ]);
});

it("accepts the denial of a request that is another member's, or meant for another port", async () => {
  const borrowing = rig('/', {});
  await borrowing({});
  expect(await borrowing({ '/': 400 }, WEB2)).toBe('serving');
  const proxied = rig('/', {}, 8000);
  await proxied({});
  expect(await proxied({ '/': 404 })).toBe('serving');
});
