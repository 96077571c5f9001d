import { readFileSync } from 'node:fs';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { runUntil } from '../../platform/run.ts';
import { pass } from '../trial.ts';
import { Cluster } from './cluster.ts';

vi.mock('../../../../src/features/dns/server/listener.ts', () => import('./dns-listener.ts'));
vi.mock('../../../../src/agent/start/rpc-server.ts', () => ({
  startRpc: async () => ({ counters: new Map(), close: async () => undefined }),
}));

afterEach(() => void vi.restoreAllMocks());

const PAGE = readFileSync(new URL('../../../../docs/how-it-works.md', import.meta.url), 'utf8');
/** The section "Absent hosts", with each link reduced to its text. */
const SECTION = (/^## Absent hosts\n(.*?)^## /ms.exec(PAGE)?.[1] ?? '').replace(/\[(.*?)\]\(.*?\)/g, '$1');

const ALL = 'n1 n2 n3 n4 n5';
const WITHOUT_N5 = 'n1 n2 n3 n4';
const PASSING = { n1: 'passing', n2: 'passing', n3: 'passing', n4: 'passing' };

interface Column {
  readonly heading: string;
  cause(cluster: Cluster): void;
  /** The statuses in the member list of `n1` once it has noticed the absence. */
  readonly statuses: string;
}

const ABSENCES = {
  unjoined: {
    heading: 'This agent has not reached its cluster yet',
    cause(cluster) {
      cluster.partition('n1');
      cluster.self.crash(1_000);
    },
    statuses: 'alive',
  },
  stopped: {
    heading: "A member's agent is stopped, and expected back",
    cause: ({ stage }) => stage.host('n5').stop(Number.POSITIVE_INFINITY),
    statuses: 'alive alive alive alive left',
  },
  failed: {
    heading: 'A member has failed',
    cause: ({ stage }) => stage.host('n5').losePower(Number.POSITIVE_INFINITY),
    statuses: 'alive alive alive alive failed',
  },
  isolated: {
    heading: 'This agent is isolated',
    cause: (cluster) => cluster.partition('n1'),
    statuses: 'alive failed failed failed failed',
  },
  minority: {
    heading: 'This agent is in a minority, with another member',
    cause: (cluster) => cluster.partition('n1', 'n2'),
    statuses: 'alive alive failed failed failed',
  },
} satisfies Record<string, Column>;

type Absence = keyof typeof ABSENCES;
type Check = (cluster: Cluster) => void | Promise<void>;
/** A cell's words in the manual, and their check. */
type Cell = readonly [string, Check];

const dnsOmits: Cell = [
  'Omits its instances',
  (cluster) => expect([cluster.dns('web'), cluster.dns('db')]).toEqual([WITHOUT_N5, 'nxdomain']),
];

const keepsTargets: Check = async (cluster) => {
  expect(await cluster.targets('')).toBe(ALL);
  expect(await cluster.targets('?service=web')).toBe(ALL);
  expect(await cluster.targets('?service=mail')).toBe('n5');
};

const removesUnlessLast: Cell = [
  'Removes its instances, except the last entries and a primary',
  (cluster) => {
    expect(cluster.listed('web')).toBe(WITHOUT_N5);
    expect(cluster.listed('mail')).toBe('n5');
    expect(cluster.listed('db')).toBe('n5');
  },
];

/** Changes the setting on `n2` and then on `n3`, and reads it on `n1`. */
function prints(value: string, stderr: unknown = ''): Check {
  return async (cluster) => {
    await cluster.setColor('n2', 'from-n2');
    await cluster.setColor('n3', 'from-n3');
    expect(await cluster.setting('get', 'color')).toMatchObject({ code: 0, stdout: `${value}\n`, stderr });
  };
}

/** Changes the setting on `n1`. The value must reach `n5` after its return. */
function sets(code: number, stdout: RegExp, stderr = /^$/): Check {
  return async (cluster) => {
    const outcome = await cluster.setting('set', 'color', 'new');
    expect(outcome).toMatchObject({
      code,
      stdout: expect.stringMatching(stdout),
      stderr: expect.stringMatching(stderr),
    });
    await cluster.recover();
    expect(cluster.stage.host('n5').agent?.features.clusterSettings.values.get('color')).toBe('new');
  };
}

const NOT_JOINED = /^Warning: .*has not reached its cluster yet/m;

const TABLE: Record<string, Record<Absence, Cell>> = {
  DNS: {
    unjoined: [
      'SERVFAIL',
      async (cluster) => {
        expect(cluster.dns('web')).toBe('servfail');
        await cluster.recover();
        expect(cluster.dns('web')).toBe(ALL);
      },
    ],
    stopped: dnsOmits,
    failed: dnsOmits,
    isolated: ['Keeps all instances', (cluster) => expect(cluster.dns('web')).toBe(ALL)],
    minority: [
      'Lists its own side, or else the last healthy instances',
      (cluster) =>
        expect(['web', 'mail', 'db'].map((name) => cluster.dns(name))).toEqual(['n1 n2', 'n5', 'nxdomain']),
    ],
  },
  'Consul API': {
    unjoined: [
      'Status 503 for catalog, health and KV',
      async (cluster) => {
        for (const path of ['catalog/services', 'health/service/web', 'kv/color'])
          expect(await cluster.servers.get('consul', `/v1/${path}`)).toBe(503);
        await cluster.recover();
        expect(await cluster.consul()).toEqual({ ...PASSING, n5: 'passing' });
      },
    ],
    stopped: ['Omits its instances', async (cluster) => expect(await cluster.consul()).toEqual(PASSING)],
    failed: [
      'Its instances are `critical`',
      async (cluster) => expect(await cluster.consul()).toEqual({ ...PASSING, n5: 'critical' }),
    ],
    isolated: [
      'Keeps the last state',
      async (cluster) => expect(await cluster.consul()).toEqual({ ...PASSING, n5: 'passing' }),
    ],
    minority: [
      'The other side is `critical`',
      async (cluster) =>
        expect(await cluster.consul()).toEqual({
          ...PASSING,
          n3: 'critical',
          n4: 'critical',
          n5: 'critical',
        }),
    ],
  },
  '`/v1/sd`': {
    unjoined: [
      'Status 503 with `service`, if it awaits saved peers',
      async (cluster) => {
        expect(await cluster.targets('?service=web')).toBe(503);
        expect(await cluster.targets('')).toBe(ALL);
        await cluster.recover();
        await keepsTargets(cluster);
        expect(await (await Cluster.firstHost()).targets('?service=web')).toBe('n1');
      },
    ],
    stopped: [
      'Keeps its targets',
      async (cluster) => {
        await keepsTargets(cluster);
        // A member is `leaving` for a moment before it is stopped.
        const isLeaving = (): boolean => cluster.statuses() === 'alive alive alive leaving left';
        cluster.stage.host('n4').stop(Number.POSITIVE_INFINITY);
        expect(await runUntil(cluster.stage.world, isLeaving, 10_000)).toBe(true);
        await keepsTargets(cluster);
      },
    ],
    failed: [
      'Keeps its targets',
      async (cluster) => {
        await keepsTargets(cluster);
        cluster.self.stop(1_000);
        await pass(cluster.stage, 60_000);
        expect([await cluster.targets(''), await cluster.targets('?service=web')]).toEqual([ALL, ALL]);
      },
    ],
    isolated: ['Keeps all targets', keepsTargets],
    minority: ['Keeps all targets', keepsTargets],
  },
  'Renderer or state handler with `provides`': {
    unjoined: [
      'Waits, and changes nothing',
      (cluster) => expect([cluster.listed('web'), cluster.listed('db')]).toEqual([ALL, 'n5']),
    ],
    stopped: removesUnlessLast,
    failed: removesUnlessLast,
    isolated: [
      'A renderer keeps the others, unless it has only one peer; a state handler needs `hold_when_isolated`',
      (cluster) => {
        expect(cluster.listedByEach('web')).toEqual({ renderer: ALL, handler: 'n1' });
        expect([cluster.listed('mail'), cluster.listed('db')]).toEqual(['n5', 'n5']);
        expect(cluster.listed('hold_when_isolated')).toBe(ALL);
      },
    ],
    minority: [
      'A renderer keeps the other side; a state handler needs `require_quorum`',
      async (cluster) => {
        expect(cluster.listedByEach('web')).toEqual({ renderer: ALL, handler: 'n1 n2' });
        expect([cluster.listed('mail'), cluster.listed('db')]).toEqual(['n5', 'n5']);
        expect(cluster.listedByEach('hold_when_isolated').handler).toBe('n1 n2');
        expect(cluster.listed('require_quorum')).toBe(ALL);
        await pass(cluster.stage, 3_700_000);
        expect(cluster.listed('web')).toBe('n1 n2');
      },
    ],
  },
  '`setting get`': {
    unjoined: ['The saved value, with a warning', prints('old', expect.stringMatching(NOT_JOINED))],
    stopped: ['The current value', prints('from-n3')],
    failed: ['The current value', prints('from-n3')],
    isolated: ['The last known value', prints('old')],
    minority: ["Its own side's value", prints('from-n2')],
  },
  '`setting set`': {
    unjoined: [
      'Warns. If it awaits saved peers, it waits for the join until `-timeout`, and then exits 4.',
      async (cluster) => {
        const alone = await cluster.setting('set', 'color', 'new');
        expect(alone).toMatchObject({ code: 4, stderr: expect.stringMatching(NOT_JOINED) });
        cluster.stage.world.after(5_000, () => cluster.heal());
        const joined = await cluster.setting('set', 'color', 'newer', '-timeout', '50s');
        expect(joined).toMatchObject({ code: 0, stdout: expect.stringContaining('5 of 5 members') });
        const first = await (await Cluster.firstHost()).setting('set', 'color', 'new');
        expect(first).toMatchObject({ code: 0, stderr: expect.stringMatching(NOT_JOINED) });
      },
    ],
    stopped: ['Names it in a warning, and exits 0', sets(0, /on 4 of 4 members/, /^Warning: .*n5/)],
    failed: ['Names it as failed, and exits 0', sets(0, /on 4 of 5 members\.\n +Failed .*: n5\n/)],
    isolated: ['Sets it on this agent, and exits 4', sets(4, /on 1 of 5 members/)],
    minority: ['Sets it on its own side, and exits 4', sets(4, /on 2 of 5 members/)],
  },
};

async function clusterWith(absence: Absence): Promise<Cluster> {
  const cluster = await Cluster.start();
  ABSENCES[absence].cause(cluster);
  await cluster.settle(ABSENCES[absence].statuses);
  return cluster;
}

describe('the table of absent hosts in the manual', () => {
  const absences = Object.keys(ABSENCES) as Absence[];

  it('has exactly the cells that are checked here', () => {
    const rows = SECTION.match(/^\| .* \|$/gm)?.map((line) => line.slice(2, -2).split(' | '));
    expect(rows).toEqual([
      ['Consumer', ...absences.map((absence) => ABSENCES[absence].heading)],
      ...Object.entries(TABLE).map(([consumer, row]) => [consumer, ...absences.map((one) => row[one][0])]),
    ]);
  });

  for (const [consumer, row] of Object.entries(TABLE)) {
    for (const absence of absences) {
      const [words, check] = row[absence];
      it(`${consumer}, ${absence}: ${words}`, async () => check(await clusterWith(absence)));
    }
  }

  it.each(['stopped', 'failed'] as const)(
    'says that `"provides": "*"` loses a service whose last host has %s',
    async (absence) => {
      const page = readFileSync(new URL('../../../../docs/renderers.md', import.meta.url), 'utf8');
      expect(page).toContain('With `"*"`, a service vanishes with its last host');
      const instances = (await clusterWith(absence)).instances('all');
      expect(instances).toContain('n1/web');
      expect(instances).not.toContain('n5/mail');
    },
  );
});
