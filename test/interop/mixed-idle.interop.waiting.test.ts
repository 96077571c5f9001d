import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { VERSION } from '../../src/base/release.ts';
import { type Kind, LATE_PROBE, stopAll, waitForMember } from '../support/agents.ts';
import { until } from '../support/until.ts';
import {
  complaints,
  describeMixed,
  memberOf,
  type Node,
  type Real,
  scratchFolder,
  startCluster,
  startNode,
  succeed,
  waitForAll,
  waitForRetryJoin,
} from './mixed.ts';

afterAll(stopAll);

/** Pushes and pulls the state every 15 seconds instead of 30. */
const LOCAL = '-profile=local';
/** Two periodic push/pulls take up to 45 seconds. */
const PUSH_PULLS_TIMEOUT_MS = 90_000;
const KEY = Buffer.alloc(32, 7).toString('base64');

/** A cluster of `kinds`, each joined to the one before. */
async function startRow(real: Real, group: number, kinds: readonly Kind[], args: readonly string[]) {
  const nodes: Node[] = [];
  for (const [i, kind] of kinds.entries()) {
    const seed = nodes.at(-1);
    const more = seed === undefined ? [] : [`-join=${seed.ip}`];
    const options = { name: `n${i}`, ip: real.ip(group, i + 1), args: [...args, ...more] };
    nodes.push(await startNode(real, kind, options));
  }
  await waitForAll(
    nodes,
    nodes.map(({ name }) => name),
    'alive',
  );
  return nodes;
}

/** An incompatibility would affect every probe of a member, and each agent probes each member ten times or more. */
const MAX_LATE_PROBES = 4;

/** An agent's warnings and errors, without those about late probes if a stall can explain their number. */
function unexplainedComplaints(node: Node): string[] {
  const all = complaints(node);
  const others = all.filter((line) => !LATE_PROBE.test(line));
  return all.length - others.length <= MAX_LATE_PROBES ? others : all;
}

/** What a log complains about, whoever it concerns. */
function kindsOfComplaint(nodes: readonly Node[]): Set<string> {
  return new Set(
    nodes.flatMap(unexplainedComplaints).map((line) => line.replace(/\b[a-z]\d\b|[\d.:]+/g, '#')),
  );
}

describeMixed('an idle mixed cluster', (real) => {
  it('reports no failures, logs no warnings that a Serf-only cluster would not, and identifies reeve agents by release', {
    timeout: 2 * PUSH_PULLS_TIMEOUT_MS,
  }, async () => {
    const [baseline, mixed, encrypted] = await Promise.all([
      startRow(real, 70, ['serf', 'serf', 'serf', 'serf'], [LOCAL]),
      startCluster(real, 71, () => [LOCAL]).then(({ all }) => all),
      startRow(real, 72, ['reeve', 'serf'], [`-encrypt=${KEY}`, LOCAL]),
    ]);
    // Between two periodic push/pulls a member also probes every other member several times.
    await Promise.all(
      [...baseline, ...mixed, ...encrypted].map((node) => {
        const pushPulls = (): number => node.logs().split('Initiating push/pull sync').length;
        const before = pushPulls();
        return until(`two push/pulls by ${node.ip}`, () => pushPulls() >= before + 2, PUSH_PULLS_TIMEOUT_MS);
      }),
    );
    const usual = kindsOfComplaint(baseline);
    for (const nodes of [mixed, encrypted]) {
      const names = nodes.map(({ name }) => name);
      await waitForAll(nodes, names, 'alive');
      expect([...kindsOfComplaint(nodes)].filter((kind) => !usual.has(kind))).toEqual([]);
      for (const { name, seen } of nodes) {
        expect([name, ...names.map((other) => seen.history(other))]).toEqual([
          name,
          ...names.map(() => ['join']),
        ]);
        expect(seen.userEvents()).toEqual([]);
      }
    }
    const listed = await succeed(mixed[1] as Node, 'members', '-detailed');
    const ours = listed.split('\n').filter((line) => line.endsWith(`  Agent: reeve ${VERSION}`));
    expect(ours.map((line) => line.split(' ')[0])).toEqual(['r1', 'r2']);
    for (const node of mixed) {
      // One late ack on a busy machine raises the health score until the next probe succeeds.
      await expect
        .poll(async () => JSON.parse(await succeed(node, 'info', '-format=json')).serf, { timeout: 20_000 })
        .toMatchObject({
          failed: '0',
          left: '0',
          members: '4',
          health_score: '0',
          intent_queue: '0',
          event_queue: '0',
          query_queue: '0',
        });
    }
  });

  it('started by the flags of an old unit file, is configured alike', async () => {
    const folder = scratchFolder();
    const file = (name: string, value: unknown): string => {
      const path = join(folder, name);
      writeFileSync(path, JSON.stringify(value, undefined, 2), { mode: 0o600 });
      return path;
    };
    const said = (kind: Kind): string => join(folder, `${kind}-said`);
    const start = (kind: Kind, host: number, seed?: Node): Promise<Node> => {
      const settings = file(`${kind}-settings.json`, {
        retry_join: seed === undefined ? [] : [seed.ip],
        retry_interval: '1s',
        leave_on_terminate: true,
      });
      const directory = join(folder, `${kind}.d`);
      mkdirSync(directory);
      file(`${kind}.d/10-handlers.json`, { event_handlers: [`user:hello=cat > ${said(kind)}`] });
      file(`${kind}.d/ignored.conf`, { nonsense: true });
      return startNode(real, kind, {
        name: kind,
        ip: real.ip(73, host),
        args: [
          `-config-file=${settings}`,
          `-config-dir=${directory}`,
          `-tags-file=${file(`${kind}.tags`, { role: kind, zone: 'z1' })}`,
          `-keyring-file=${file(`${kind}.keys`, [KEY])}`,
          '-rejoin',
          // With the lan profile, a leave from a cluster of two takes nearly all of the 3 seconds that SIGTERM allows.
          LOCAL,
        ],
      });
    };
    const serf = await start('serf', 1);
    const ours = await start('reeve', 2, serf);
    await waitForRetryJoin(ours);
    for (const [observer, other] of [
      [serf, ours],
      [ours, serf],
    ] as const) {
      await waitForMember(observer, other.name, 'alive');
      expect((await memberOf(observer, other.name)).tags).toEqual({ role: other.name, zone: 'z1' });
      expect(observer.logs()).toContain("Warning: 'RejoinAfterLeave' enabled without snapshot file");
      expect(observer.logs()).toContain('Encrypted: true');
    }
    await succeed(serf, 'event', 'hello', 'both of you');
    for (const { kind } of [serf, ours])
      await until(`${kind} to hear it`, () => readFileSync(said(kind), 'utf8') === 'both of you\n');
    for (const node of [serf, ours]) {
      await succeed(node, 'tags', '-set', 'role=x', '-delete', 'zone');
      expect(readFileSync(join(folder, `${node.kind}.tags`), 'utf8')).toBe('{\n  "role": "x"\n}');
    }
    ours.kill('SIGTERM');
    expect(await ours.gone).toBe(0);
    await waitForMember(serf, 'reeve', 'left');
  });
});
