import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { parseState, stateJson } from '../../../../src/feature-api/guard-state.ts';
import type { RenderContext } from '../../../../src/features/render/context.ts';
import { OwnWrites, SharedFiles } from '../../../../src/features/render/file/siblings.ts';
import { systemFiles } from '../../../../src/features/render/files.ts';
import { prepareRenderer } from '../../../../src/features/render/prepare.ts';
import { RendererRunner } from '../../../../src/features/render/runner.ts';
import type { RendererSpec } from '../../../../src/features/render/spec.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import type { SavedGuardState } from '../../../../src/view-policy/types.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { has, needs } from '../../../support/machine.ts';
import { clusterFacts } from '../../../support/member.ts';
import { until } from '../../../support/until.ts';
import {
  commands,
  HOSTS_TEMPLATE,
  host,
  put,
  REPLACED,
  scratch,
  sh,
  spec,
  text,
  withoutPolling,
} from './samples.ts';

const files = scratch();
withoutPolling();
const runners: RendererRunner[] = [];
const specs: RendererSpec[] = [];
const ownWrites = new OwnWrites();
const sharedFiles = new SharedFiles();
afterEach(async () => {
  specs.length = 0;
  vi.useRealTimers();
  await Promise.all(runners.splice(0).map((runner) => runner.stop(1_000)));
});

/** Creates a runner with a template on disk, and a fake cluster that the test can change. */
async function rig(
  more: Parameters<typeof spec>[1] = {},
  template = HOSTS_TEMPLATE,
  memory?: SavedGuardState,
) {
  const target = files.path('f');
  put(files.path('t'), template);
  const logs: string[] = [];
  const gauges: string[] = [];
  const kept: SavedGuardState[] = [];
  const cluster: { members: readonly MemberInfo[]; exchanges: number; staying: boolean } = {
    members: [host('a', 2)],
    exchanges: 1,
    staying: true,
  };
  const context: RenderContext = {
    self: () => host('me', 1),
    clock: SYSTEM_CLOCK,
    facts: () => clusterFacts(cluster.members, cluster),
    isStaying: () => cluster.staying,
    log: (level, line) => logs.push(`${level} ${line}`),
    date: () => new Date(0),
    spare: () => undefined,
    specs: () => specs,
    ownWrites,
    sharedFiles,
    env: { PATH: process.env['PATH'] ?? '' },
    metrics: {
      count: () => undefined,
      sample: () => undefined,
      timed: (_name, work) => work(),
      gauge: (name, value) => gauges.push(`${name} ${value}`),
    },
    memory: {
      restore: () => memory,
      keep: (_name, one) => void (one !== undefined && kept.push(one)),
    },
  };
  const prepared = await prepareRenderer(spec(target, { template: files.path('t'), ...more }));
  const system = systemFiles(async () => false);
  const watch = vi.spyOn(system, 'watch');
  const runner = new RendererRunner(prepared, context, system);
  const changed = (): void => watch.mock.calls[0]?.[1]();
  runners.push(runner);
  specs.push(prepared.spec);
  return { runner, cluster, logs, target, prepared, gauges, kept, changed };
}

const outcomes = (runner: RendererRunner) => runner.report().attempts.map(({ outcome }) => outcome);

describe('a renderer in an agent', () => {
  it('does not change its file again until reload_interval has passed since the last reload', async () => {
    // The clock is frozen, so the whole interval remains when the second render begins.
    vi.useFakeTimers({ toFake: ['performance'] });
    const interval = holdTimers(60_000);
    const { runner, cluster, target } = await rig({
      reloadIntervalMs: 60_000,
      commands: commands({ reload: sh('true') }),
    });
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    cluster.members = [host('b', 3)];
    runner.wake();
    expect(text(target)).toBe('10.0.0.2 a\n');
    await interval.expire();
    await until(() => outcomes(runner).length === 2);
    expect(text(target)).toBe('10.0.0.3 b\n');
  });

  it('slows its repairs after ten overwrites, but still applies a change of membership at once', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    const pause = holdTimers(10_000);
    const { runner, cluster, target, changed } = await rig({ timeoutMs: 20_000 });
    await runner.start();
    for (let renders = 1; renders <= 11; renders += 1) {
      await until(() => runner.counters.get('acted') === renders);
      expect(runner.writerProblems.length).toBe(renders === 11 ? 1 : 0);
      put(target, 'foreign\n');
      changed();
    }
    expect(runner.report().state).toBe('idle');
    cluster.members = [host('b', 3)];
    runner.wake();
    await until(() => runner.counters.get('acted') === 12);
    expect(text(target)).toBe('10.0.0.3 b\n');
    put(target, 'foreign\n');
    await pause.expire();
    await until(() => text(target) === '10.0.0.3 b\n');
  });

  it('repairs an overwrite that happens during its reload command', async () => {
    const reload = sh('touch "$REEVE_TARGET.began"; until [ -e "$REEVE_TARGET.go" ]; do sleep 0.02; done');
    const { runner, target, changed } = await rig({ timeoutMs: 20_000, commands: commands({ reload }) });
    await runner.start();
    await until(() => existsSync(`${target}.began`));
    put(target, 'foreign\n');
    changed();
    put(`${target}.go`, '');
    await until(() => text(target) === '10.0.0.2 a\n');
  });

  it('does not render again because of its own write', async () => {
    const reload = sh('touch "$REEVE_TARGET.began"; until [ -e "$REEVE_TARGET.go" ]; do sleep 0.02; done');
    const { runner, target, changed } = await rig({ timeoutMs: 20_000, commands: commands({ reload }) });
    await runner.start();
    await until(() => existsSync(`${target}.began`));
    changed();
    put(`${target}.go`, '');
    await until(() => runner.report().state === 'idle');
    expect(outcomes(runner)).toEqual(['created']);
  });

  it('saves a tag that the file does not use only when it stops, and other changes at once', async () => {
    const { runner, cluster, kept } = await rig();
    await runner.start();
    await until(() => kept.length === 1);
    for (const [index, member] of [host('a', 3), host('a', 3, { load: '1' })].entries()) {
      cluster.members = [member];
      runner.wake();
      await until(() => runner.counters.get('acted') === index + 2);
    }
    expect(kept.length).toBe(2);
    await runner.stop(1_000);
    expect(kept[2]?.entries[0]?.tags.get('load')).toBe('1');
  });

  it('with block.missing writes nothing and confirms no drain until the markers return', async () => {
    const block = { begin: '# B', end: '# E', comment: '#', unique: undefined, missing: 'adopt it' };
    const { runner, cluster, target } = await rig({ block }, '{{ members | in_service | size }}');
    const drained = host('b', 3, { maint: 'on' });
    cluster.members = [host('a', 2), drained];
    expect((await runner.renderNow())?.error).toContain('adopt it');
    expect(existsSync(target)).toBe(false);
    for (const content of ['server b\n', '# B\n1\n# E\n', 'server b\n', '# B\n1\n# E\n']) {
      put(target, content);
      await runner.renderNow();
      expect(text(target)).toBe(content);
      expect(runner.asBalancer()?.unapplied(drained) === undefined).toBe(content.includes('# B'));
    }
  });

  const named = (name: string) => ({
    name,
    block: { begin: `# BEGIN ${name}`, end: `# END ${name}`, comment: '#', unique: undefined },
  });
  /** Replaces the file without the quiet period that follows another program's write. */
  const replace = (target: string, content: string): void => {
    put(target, content);
    ownWrites.add(statSync(target));
  };

  it('shares reload_interval with the other blocks of its file', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    const interval = holdTimers(60_000);
    const reload = commands({ reload: sh('true') });
    const x = await rig({ ...named('x'), commands: reload, reloadIntervalMs: 60_000 });
    const y = await rig({ ...named('y'), commands: reload });
    const renders = [x.runner.renderNow(), y.runner.renderNow()];
    await Promise.race(renders);
    expect(text(x.target).match(/BEGIN/g)).toHaveLength(1);
    await interval.expire();
    await Promise.all(renders);
    expect(text(x.target).match(/BEGIN/g)).toHaveLength(2);
  });

  it('writes all blocks at once if the check needs them, and runs the reload command of each', async () => {
    const check = sh('[ "$(grep -c 10.0.0.2 "$REEVE_STAGED")" = 2 ]');
    const start = (name: string) =>
      rig({
        ...named(name),
        commands: commands({ check, reload: sh(`echo ${name} >>"$REEVE_TARGET.log"`) }),
      });
    const [x, y] = [await start('x'), await start('y')];
    for (const content of ['top\n', 'new\n', 'top\n# BEGIN x\n# END x\n# BEGIN y\n# END y\n']) {
      replace(x.target, content);
      put(`${x.target}.log`, '');
      await Promise.all([x.runner.renderNow(), y.runner.renderNow()]);
      await until(() => text(`${x.target}.log`).length === 4, { failFast: true });
      expect(text(`${x.target}.log`)).toMatch(/x\ny|y\nx/);
      expect(text(x.target).match(/10.0.0.2 a/g)).toHaveLength(2);
    }
  });

  it('is not blocked by a sibling whose block fails the check', async () => {
    const check = commands({ check: sh('! grep -q "BEGIN y" "$REEVE_STAGED"') });
    const x = await rig({ ...named('x'), commands: check });
    const y = await rig({ ...named('y'), commands: check });
    expect((await y.runner.renderNow())?.outcome).toBe('failed');
    expect((await x.runner.renderNow())?.outcome).toBe('created');
  });

  it.each([
    ['10.0.0.9 A # old', /a \(10.0.0.9 instead of 10.0.0.2\)/],
    ['192.0.2.77 me', /me \(192.0.2.77 /],
    ['10.0.0.2 a\nfd00::2 a\n127.0.1.1 me\n# 10.0.0.9 a', /^$/],
  ])('with %j outside its block reports %s', async (lines, expected) => {
    const { runner, target, cluster } = await rig({ block: { ...named('x').block, unique: 'name' } });
    cluster.members = [host('a', 2), host('me', 1)];
    replace(target, lines);
    await runner.renderNow();
    expect(runner.conflicts.map((one) => one.text).join()).toMatch(expected);
  });

  it('takes its lines back if the file was sorted while the agent was stopped', async () => {
    const block = { ...named('x').block, unique: 'name' };
    const { runner, target, kept } = await rig({ block });
    await runner.renderNow();
    await runner.stop(0);
    const written = text(target);
    replace(target, `${written.trimEnd().split('\n').sort().join('\n')}\n`);
    const saved = parseState(JSON.parse(JSON.stringify(stateJson(kept.at(-1), 0))), 0);
    const next = (await rig({ block }, HOSTS_TEMPLATE, saved)).runner;
    await next.renderNow();
    expect([text(target), next.conflicts]).toEqual([written, []]);
  });

  it('reports lines that were moved out of the block in another way, until they are removed', async () => {
    const { runner, target } = await rig({ block: { ...named('x').block, unique: 'name' } });
    await runner.renderNow();
    const [begin, line, end] = text(target).split('\n');
    replace(target, ['127.0.0.1 localhost', line, begin, end, ''].join('\n'));
    await runner.renderNow();
    await runner.renderNow();
    expect(runner.conflicts).toMatchObject([{ text: expect.stringContaining('lost their markers') }]);
    replace(target, '127.0.0.1 localhost\n');
    await runner.renderNow();
    expect(runner.conflicts).toEqual([]);
  });

  it('reports lines that have lost their markers, also after a restart, until they are removed', async () => {
    const block = { ...named('x').block, unique: 'name' };
    const { runner, target, kept } = await rig({ block });
    await runner.renderNow();
    replace(target, text(target).replace(/^#.*\n/gm, ''));
    await runner.renderNow();
    await runner.stop(0);
    const next = (await rig({ block }, HOSTS_TEMPLATE, kept.at(-1))).runner;
    await next.renderNow();
    expect(next.conflicts).toMatchObject([{ text: expect.stringContaining('lost their markers') }]);
    replace(target, '127.0.0.1 localhost\n');
    await next.renderNow();
    expect(next.conflicts).toEqual([]);
  });

  it.each([
    [HOSTS_TEMPLATE, undefined],
    ['{% for m in members %}{{ m.name }} {{ m.tags.maint }}{% endfor %}', "renderer 'hosts'"],
  ])('with the template %j is the balancer %s', async (template, label) => {
    expect((await rig({}, template)).runner.asBalancer()?.label).toBe(label);
  });

  it("that starts while other programs' lines are missing remembers them and writes nothing", async () => {
    const block = { begin: '# BEGIN x', end: '# END x', comment: '#', unique: undefined };
    const first = await rig({ block });
    replace(first.target, '127.0.0.1 localhost\n');
    await first.runner.start();
    await until(() => first.kept.length === 1);
    await first.runner.stop(0);
    const next = await rig({ block }, HOSTS_TEMPLATE, first.kept[0]);
    put(next.target, '');
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] });
    await next.runner.start();
    while (outcomes(next.runner).length === 0) {
      await vi.advanceTimersByTimeAsync(5);
    }
    expect(next.logs.join()).toContain('everything outside the block is gone');
    expect(text(next.target)).toBe('');
  });

  it('does not wait for a sibling that wrote the same file, or report its lines as lost', async () => {
    const start = async (name: string) => {
      const block = { begin: `# BEGIN ${name}`, end: `# END ${name}`, comment: '#', unique: undefined };
      return await rig({ name, block });
    };
    const both = [await start('web'), await start('api')];
    // The clock is frozen, so a renderer that waited for another writer would never finish.
    vi.useFakeTimers({ toFake: ['Date', 'performance'] });
    for (const { runner, cluster } of both) {
      cluster.members = [host('a', 2), host('b', 3), host('c', 4)];
      await runner.start();
      await until(() => outcomes(runner).length === 1);
    }
    for (const { runner, cluster } of both) {
      cluster.members = [host('a', 2)];
      expect(await runner.renderNow()).toMatchObject({ outcome: REPLACED });
    }
    expect(text(files.path('f'))).toBe(
      '# BEGIN web\n10.0.0.2 a\n# END web\n# BEGIN api\n10.0.0.2 a\n# END api\n',
    );
    expect(both.flatMap(({ logs }) => logs).filter((line) => line.startsWith('WARN'))).toEqual([]);
  });

  it('renders at startup and when members change, and reports both', async () => {
    const { runner, cluster, logs, target } = await rig();
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    cluster.members = [host('a', 2), host('b', 3)];
    runner.wake();
    await until(() => outcomes(runner).length === 2);
    expect(text(target)).toBe('10.0.0.2 a\n10.0.0.3 b\n');
    expect(outcomes(runner)).toEqual(['created', REPLACED]);
    const told = logs.filter((line) => line.startsWith('INFO'));
    expect(told).toEqual([
      `INFO renderer 'hosts': ${target} was created (start, 1 member)`,
      `INFO renderer 'hosts': ${target} was ${has('/proc') ? 'replaced' : 'written in place'} (change, 2 members)`,
    ]);
  });

  it('holds a suspicious change, reports it once, and continues automatically or on approval', async () => {
    const { runner, cluster, logs, target } = await rig();
    put(target, 'old\n');
    cluster.members = [];
    await runner.start();
    runner.wake();
    const held = logs.filter((line) => line.includes('is on hold'));
    expect(held).toEqual([
      "WARN renderer 'hosts' is on hold, so its file is not updated: allow_empty: an empty view would replace a non-empty view; to override the hold and write the file once, use 'reeve handlers approve hosts'",
    ]);
    expect(runner.report()).toMatchObject({ state: 'held', holds: [{ guard: 'allow_empty' }] });
    expect(await runner.renderNow()).toBeUndefined();
    expect(text(target)).toBe('old\n');
    expect(runner.approve()).toBe(true);
    await until(() => outcomes(runner).length === 1);
    expect(text(target)).toBe('');
    expect(runner.approve()).toBe(false);
  });

  it('reports a missing target directory instead of a hold for removed members', async () => {
    const target = files.path('none/f');
    const { runner, cluster } = await rig({ target });
    rmSync(dirname(target), { recursive: true, force: true });
    cluster.members = [];
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    expect(runner.report()).toMatchObject({ holds: [], attempts: [{ outcome: 'failed' }] });
    expect(runner.report().attempts[0]?.error).toBe(`${target}: ${dirname(target)} does not exist`);
  });

  it('waits for the first push/pull without logging a warning', async () => {
    const { runner, cluster, logs, gauges } = await rig();
    cluster.exchanges = 0;
    await runner.start();
    expect(logs).toEqual([expect.stringMatching(/^INFO .* settle: waiting for the cluster/)]);
    cluster.exchanges = 1;
    runner.wake();
    await until(() => outcomes(runner).length === 1);
    expect(gauges).toEqual(['agent.held.renderer.hosts 1', 'agent.held.renderer.hosts 0']);
  });

  it('resumes from the guard state of an earlier run, and saves its own', async () => {
    const base = spec('');
    const policy = { ...base.policy, guards: { ...base.policy.guards, maxRemoved: { count: 1 } } };
    const memory = parseState({ applied: ['a', 'b', 'c'], seen: [], at: 0 }, 10);
    const { runner, cluster, logs, kept } = await rig({ policy }, HOSTS_TEMPLATE, memory);
    await runner.start();
    expect(logs.join()).toContain('max_removed: 2 of 3 members would be removed');
    expect(outcomes(runner)).toEqual([]);
    cluster.members = [host('a', 2), host('b', 3)];
    runner.approve();
    await until(() => outcomes(runner).length === 1);
    expect(kept.at(-1)).toMatchObject({ entries: [{ name: 'a' }, { name: 'b' }], agoMs: 0 });
  });

  it('empties its file when the last ephemeral host has been removed', async () => {
    const { policy } = spec('');
    const filter = { ...policy.filter, name: (name: string) => name === 'spot' };
    const { runner, cluster, target } = await rig({ policy: { ...policy, filter } });
    const permanent = [host('me', 1), host('db', 2)];
    cluster.members = [...permanent, host('spot', 3, { 'reeve.ephemeral': '1' })];
    await runner.start();
    await until(() => runner.report().state === 'idle');
    cluster.members = permanent;
    runner.wake();
    await until(() => outcomes(runner).length === 2);
    expect(text(target)).toBe('');
  });

  it('does nothing once the agent leaves', async () => {
    const { runner, cluster } = await rig();
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    cluster.staying = false;
    cluster.members = [host('b', 3)];
    runner.wake();
    expect(runner.report().state).toBe('idle');
    cluster.staying = true;
    runner.wake();
    expect(runner.report().state).toBe('running');
  });

  it("logs a failure once, retries, and keeps the command's output", async () => {
    const retry = { firstMs: 10, maxMs: 20 };
    const check = sh('echo "($$) bad line" >&2; exit 1');
    const base = spec('');
    const { runner, logs } = await rig({ commands: commands({ check }), policy: { ...base.policy, retry } });
    await runner.start();
    await until(() => outcomes(runner).length >= 3);
    expect(logs.filter((line) => line.startsWith('ERR'))).toHaveLength(1);
    const last = runner.report().attempts.at(-1);
    expect(last).toMatchObject({
      outcome: 'failed',
      code: 'ERR_RENDER_CHECK',
      commands: [{ stderr: expect.stringContaining('bad line\n') as string }],
    });
  });

  it('previews a changed template, and applies it on a reload or a render request', async () => {
    const { runner, target } = await rig();
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    put(files.path('t'), '# v2\n');
    expect(await runner.preview()).toMatchObject({ same: false, diff: expect.stringContaining('+# v2') });
    expect(text(target)).toBe('10.0.0.2 a\n');
    runner.replace(await prepareRenderer(runner.spec));
    await until(() => outcomes(runner).length === 2);
    expect(text(target)).toBe('# v2\n');
    put(files.path('t'), '# v3\n');
    expect(await runner.renderNow()).toMatchObject({ outcome: REPLACED });
    expect(text(target)).toBe('# v3\n');
  });

  it('still renders on schedule a change that a preview saw first', async () => {
    const base = spec('');
    const wait = { minMs: 20, maxMs: 20 };
    const { runner, cluster, target } = await rig({ policy: { ...base.policy, wait } });
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    cluster.members = [host('b', 3)];
    expect(await runner.preview()).toMatchObject({ same: false, members: 1 });
    await until(() => outcomes(runner).length === 2);
    expect(text(target)).toBe('10.0.0.3 b\n');
  });

  it('reports each excluded member once', async () => {
    const base = spec('');
    const filter = {
      ...base.policy.filter,
      refuse: ({ name }: MemberInfo) => (name === 'b' ? 'no' : undefined),
    };
    const { runner, cluster, logs } = await rig({ policy: { ...base.policy, filter } });
    cluster.members = [host('a', 2), host('b', 3)];
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    await runner.renderNow();
    expect(logs.filter((line) => line.includes('leaves out'))).toEqual([
      'WARN renderer \'hosts\' leaves out "b": no',
    ]);
    expect(runner.report().leftOut).toEqual([{ name: 'b', why: 'no' }]);
  });

  it('does not warn about a member in maintenance', async () => {
    const { policy } = spec('');
    const filter = { ...policy.filter, inService: true };
    const { runner, cluster, logs } = await rig({ policy: { ...policy, filter } });
    cluster.members = [host('a', 2), host('b', 3, { maint: 'new disk' })];
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    expect(logs).toContain('INFO renderer \'hosts\' leaves out "b": in maintenance: new disk');
  });

  it.each([
    ['INFO', 'me'],
    ['WARN', 'b'],
  ])('logs at %s that a line outside the block has the name %s', async (level, name) => {
    const block = { begin: '# BEGIN x', end: '# END x', comment: '#', unique: 'name' };
    const { runner, cluster, logs, target } = await rig({ block });
    put(target, `127.0.1.1 ${name}\n`);
    // The file was written a minute ago, so its quiet period is over.
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
    cluster.members = [host('me', 1), host('b', 3)];
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    expect(logs).toContain(
      `${level} renderer 'hosts' leaves out "${name}": a line outside the block already has "${name}"`,
    );
  });

  it('also reports a member that the file could not include, as long as that member exists', async () => {
    const { runner, cluster } = await rig({ unique: 'name' });
    cluster.members = [host('DB1', 3), host('db1', 2)];
    await runner.start();
    await until(() => outcomes(runner).length === 1);
    const why = 'another member has the same name: "db1"';
    expect(runner.report()).toMatchObject({ members: 1, leftOut: [{ name: 'DB1', why }] });
    cluster.members = [host('db1', 2)];
    runner.wake();
    expect(runner.report()).toMatchObject({ members: 1, leftOut: [] });
  });

  it('gives a command a grace period at shutdown, and leaves an interrupted reload for the next start', async () => {
    const slow = (seconds: string) =>
      commands({ reload: sh(`touch "$REEVE_TARGET.began"; sleep ${seconds}`) });
    const patient = await rig({ commands: slow('0.2') });
    await patient.runner.start();
    await until(() => existsSync(`${patient.target}.began`));
    await patient.runner.stop(10_000);
    expect(outcomes(patient.runner)).toEqual(['created']);
    rmSync(`${patient.target}.began`);
    rmSync(patient.target);
    const hasty = await rig({ commands: slow('60') });
    await hasty.runner.start();
    await until(() => existsSync(`${hasty.target}.began`));
    await hasty.runner.stop(10);
    expect(hasty.runner.report().attempts).toMatchObject([{ outcome: 'failed', code: 'ERR_RENDER_STOPPED' }]);
    expect([text(hasty.target), existsSync(files.path('.f.reeve-pending'))]).toEqual(['10.0.0.2 a\n', true]);
  });

  it('is rejected with its name if its template is missing or invalid', async () => {
    const bad = (template: string) => prepareRenderer(spec('/t', { template }));
    await expect(bad(files.path('nowhere'))).rejects.toThrow(
      /^Invalid renderer 'hosts': template .*no such file/,
    );
    execFileSync('mkfifo', [files.path('pipe')]);
    await expect(bad(files.path('pipe'))).rejects.toThrow('not a regular file');
    put(files.path('bad'), '{% if %}');
    await expect(bad(files.path('bad'))).rejects.toMatchObject({ code: 'ERR_TEMPLATE' });
  });
});

it(
  'rejects a root-only template that the owner of its directory could have planted',
  needs('root'),
  async () => {
    mkdirSync(files.path('d'));
    put(files.path('d/t'), 'a key');
    chmodSync(files.path('d/t'), 0o600);
    const prepared = () => prepareRenderer(spec(files.path('f'), { template: files.path('d/t') }));
    await prepared();
    chownSync(files.path('d'), 65_534, 65_534);
    await expect(prepared()).rejects.toThrow('could have put the template there');
    chmodSync(files.path('d/t'), 0o644);
    await prepared();
  },
);

it('renders and previews the drained members apart from the others, and follows their changes', async () => {
  const policy = { ...spec('').policy, filter: viewFilter({ service: 'in' }) };
  const template = "{{ members | map: 'name' | join }}/{{ drained | map: 'name' | join }}";
  const { runner, cluster, target } = await rig({ policy }, template);
  cluster.members = [host('a', 2), host('c', 4, { maint: 'on' }), host('b', 3, { maint: 'on' })];
  await runner.start();
  await until(() => runner.counters.get('acted') === 1);
  expect(text(target).trim()).toBe('a/b c');
  expect(await runner.preview()).toMatchObject({ same: true, members: 1 });
  cluster.members = cluster.members.slice(0, 2);
  runner.wake();
  await until(() => text(target).trim() === 'a/c');
});

it.each(['members', 'nothing'])(
  'does not suspect another writer after many renders in which %s changed',
  async (what) => {
    const { runner, cluster, changed } = await rig();
    await runner.start();
    await until(() => runner.counters.get('acted') === 1);
    for (let renders = 2; renders <= 12; renders += 1) {
      if (what === 'members') cluster.members = [...cluster.members, host(`n${renders}`, 10 + renders)];
      changed();
      await until(() => runner.counters.get('acted') === renders);
    }
    expect(runner.writerProblems).toEqual([]);
  },
);
