import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { attemptRecorder, Renderers } from '../../../../src/features/render/feature.ts';
import { OwnWrites, SharedFiles } from '../../../../src/features/render/file/siblings.ts';
import { prepareRenderer } from '../../../../src/features/render/prepare.ts';
import { RendererRunner } from '../../../../src/features/render/runner.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { RunHistory } from '../../../../src/system/scripts/history.ts';
import { runFile } from '../../../../src/system/scripts/history-file.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { clusterFacts } from '../../../support/member.ts';
import { realStores } from '../../../support/real-stores.ts';
import { stallSync } from '../../../support/stalled-sync.ts';
import { until } from '../../../support/until.ts';
import { commands, host, REPLACED, sh, spec, withoutPolling, withoutScanLimit } from './samples.ts';

/** These tests cover how render attempts are recorded in the run history, which handlers also use. */

let folder = '';
const runners: RendererRunner[] = [];
const histories: RunHistory[] = [];
withoutPolling();
withoutScanLimit();
beforeEach(() => {
  folder = folderOfTest();
  // An attempt waits only this long for its record to be written, which is too short for a slow disk.
  holdTimers(250);
});
afterEach(async () => {
  await Promise.all(runners.splice(0).map((runner) => runner.stop(0)));
  await Promise.all(histories.splice(0).map((history) => history.close()));
});

function open(): RunHistory {
  const history = new RunHistory({
    clock: SYSTEM_CLOCK,
    store: runFile(join(folder, 'runs.jsonl'), realStores(), () => undefined),
  });
  histories.push(history);
  return history;
}

async function start(history: RunHistory, more: Parameters<typeof spec>[1] = {}) {
  writeFileSync(join(folder, 't'), '{% for m in members %}{{ m.name }}\n{% endfor %}');
  const cluster: { members: readonly MemberInfo[] } = { members: [host('a', 2)] };
  const runner = new RendererRunner(
    await prepareRenderer(spec(join(folder, 'f'), { template: join(folder, 't'), ...more })),
    {
      self: () => host('me', 1),
      clock: SYSTEM_CLOCK,
      facts: () => clusterFacts(cluster.members),
      isStaying: () => true,
      log: () => undefined,
      date: () => new Date(),
      specs: () => [],
      ownWrites: new OwnWrites(),
      sharedFiles: new SharedFiles(),
      spare: () => undefined,
      env: { PATH: process.env['PATH'] ?? '' },
      recorder: attemptRecorder(history),
    },
  );
  runners.push(runner);
  await runner.start();
  return { runner, cluster };
}

const attempts = (history: RunHistory) => history.of('hosts', 'renderer');

describe('a request that arrives while the agent starts', () => {
  it('waits until the template has been read', async () => {
    const agent = { env: {}, log: { write() {} }, clock: SYSTEM_CLOCK, stores: realStores() };
    const renderers = new Renderers(agent as never, open());
    const rendered = renderers.operations.render({ name: 'hosts' });
    void renderers.start([spec(join(folder, 'f'), { template: join(folder, 'missing') })]);
    await expect(rendered).rejects.toThrow(/missing/);
    await renderers.stop();
  });
});

describe('a renderer without a valid template', () => {
  it('counts as a balancer, because it is unknown what the template reads', async () => {
    const specs = [spec(join(folder, 'f'), { template: join(folder, 'missing') })];
    const agent = {
      env: {},
      log: { write() {} },
      clock: SYSTEM_CLOCK,
      stores: realStores(),
      config: () => ({ renderers: specs }),
    };
    const renderers = new Renderers(agent as never, open());
    await renderers.start(specs);
    expect(renderers.balancers()).toMatchObject([{ label: "renderer 'hosts'" }]);
    await renderers.stop();
  });
});

it('warns about an invalid template without quoting it, until the renderer starts', async () => {
  const retry = holdTimers(15_000);
  writeFileSync(join(folder, 't'), '{% secret %}');
  const specs = [spec(join(folder, 'f'), { template: join(folder, 't') })];
  const agent = { env: {}, log: { write() {} }, clock: SYSTEM_CLOCK, stores: realStores() };
  const renderers = new Renderers(
    { ...agent, cluster: { localMember: () => host('me', 1) } } as never,
    open(),
  );
  const started = vi.spyOn(RendererRunner.prototype, 'start').mockResolvedValue();
  onTestFinished(() => started.mockRestore());
  await renderers.start(specs);
  expect(renderers.problems()).toMatchObject([{ text: expect.stringContaining("renderer 'hosts'") }]);
  expect(JSON.stringify(renderers.problems())).not.toContain('secret');
  writeFileSync(join(folder, 't'), 'text');
  await retry.expire();
  await until(() => renderers.has('hosts'));
  expect(renderers.problems()).toEqual([]);
  await renderers.stop();
});

describe('a render attempt', () => {
  it('is recorded with its reason, change, outcome, commands and output, and survives a restart', async () => {
    const history = open();
    const reload = sh('echo reloaded; echo hm >&2');
    const { runner, cluster } = await start(history, { commands: commands({ reload }) });
    await until(() => attempts(history)[0]?.state === 'ok');
    cluster.members = [host('b', 3)];
    runner.wake();
    await until(() => attempts(history).length === 2 && attempts(history)[0]?.state === 'ok');
    await history.close();
    const [second, first] = attempts(open());
    expect(first).toMatchObject({ cause: 'start', event: 'render 1 member, generation 1: +a', attempt: 1 });
    expect(second).toMatchObject({
      handler: 'hosts',
      kind: 'renderer',
      cause: 'change',
      event: 'render 1 member, generation 2: +b -a',
      state: 'ok',
      exit: expect.stringMatching(new RegExp(`^${REPLACED}, reload ok in \\d+ms$`)),
      duration_ms: expect.any(Number),
      stdout: 'reloaded\n',
      stderr: 'hm\n',
    });
  });

  it('records the failed step and its output, and numbers each retry', async () => {
    const history = open();
    const base = spec('');
    const policy = { ...base.policy, retry: { firstMs: 5, maxMs: 5 } };
    const its = commands({ reload: sh('echo fine'), verify: sh('echo 502 >&2; exit 22') });
    await start(history, { policy, commands: its });
    await until(() => attempts(history).length >= 2);
    expect(attempts(history).at(-1)).toMatchObject({
      state: 'failed',
      step: 'verify',
      exit: expect.stringContaining('verify failed, the change was rolled back'),
      stdout: '',
      stderr: '502\n',
    });
    expect(attempts(history).at(-2)).toMatchObject({ cause: 'retry', attempt: 2 });
  });

  it('that waits for a stalled disk is reported, and does not block a stop', async () => {
    const stall = await stallSync((path) => path.endsWith('.reeve-new'));
    const history = open();
    const { runner } = await start(history);
    await until(() => stall.count > 0);
    expect(runner.isDiskStalled).toBe(false);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    vi.spyOn(performance, 'now').mockReturnValueOnce(Number.MAX_SAFE_INTEGER);
    expect(runner.isDiskStalled).toBe(true);
    const stopped = runner.stop(0);
    await vi.advanceTimersByTimeAsync(1_000);
    await stopped.finally(() => vi.useRealTimers());
    stall.resume();
    await until(() => attempts(history)[0]?.state === 'interrupted');
    expect(existsSync(join(folder, 'f'))).toBe(false);
  });

  it('is marked as interrupted if the agent crashes or stops', async () => {
    const history = open();
    const reload = sh('touch "$REEVE_TARGET.began"; sleep 60');
    const { runner } = await start(history, { commands: commands({ reload }) });
    await until(() => existsSync(join(folder, 'f.began')));
    // A second history reads the state that the agent would leave if it were killed now.
    const next = new RunHistory({
      clock: SYSTEM_CLOCK,
      store: runFile(join(folder, 'runs.jsonl'), realStores(), () => undefined),
    });
    expect(next.interrupted).toMatchObject([{ kind: 'renderer', state: 'interrupted' }]);
    await next.close();
    await runner.stop(0);
    expect(attempts(history)[0]).toMatchObject({
      state: 'interrupted',
      step: 'reload',
      exit: 'reload was interrupted because the agent is stopping; the step runs again at the next start',
    });
  });

  it('that changes nothing is recorded if it was requested, but not for a periodic resync', async () => {
    const history = open();
    const base = spec('');
    const policy = { ...base.policy, resyncMs: 5 };
    const { runner } = await start(history, { policy });
    const looks = () => runner.report().attempts.filter(({ reason }) => reason === 'resync').length;
    await until(() => looks() >= 3);
    await runner.renderNow();
    // On a busy machine, another resync may be due before the requested render.
    await expect
      .poll(() => attempts(history).map(({ cause, exit }) => [cause, exit]))
      .toEqual([
        ['reload', 'unchanged'],
        ['start', 'created'],
      ]);
  });

  it('is recorded separately from the runs of a handler with the same name', async () => {
    const history = open();
    const about = 'x';
    const { id } = history.begin({ handler: 'hosts', cause: 'event', attempt: 1, about });
    await start(history);
    await until(() => attempts(history)[0]?.state === 'ok');
    expect(history.of('hosts').map((run) => [run.id, run.state])).toEqual([[id, 'running']]);
    expect(attempts(history)).toHaveLength(1);
  });
});
