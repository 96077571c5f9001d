import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { RunRecord } from '../../../../src/api/handlers.ts';
import { jobFact } from '../../../../src/runtime/history/jobs.ts';
import { HistoryRecorder } from '../../../../src/runtime/history/recorder.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { type RestartState, Stores } from '../../../../src/system/platform/stores.ts';
import { member } from '../../../support/member.ts';
import { realStores } from '../../../support/real-stores.ts';
import { removeFolder } from '../../../support/remove-folder.ts';

let folder = '';
let now = Date.parse('2026-12-22T14:00:00Z');
const warnings: string[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'recorder-'));
  warnings.length = 0;
});
afterEach(() => removeFolder(folder));

function recorder(directory = folder): HistoryRecorder {
  const values = { state_dir: directory, history_size: 10_000, history_age: 1e10 };
  return new HistoryRecorder({
    nodeName: 'me',
    values,
    now: () => new Date(now),
    stores: realStores((text) => warnings.push(text)),
    warn: (text) => warnings.push(text),
  });
}

const types = ({ journal }: HistoryRecorder): string[] =>
  journal.entries().map(({ type, node, name }) => [type, node ?? name ?? ''].join(' ').trim());

const run = (handler: string, more: Partial<RunRecord> = {}): RunRecord => ({
  id: 1,
  handler,
  cause: 'event',
  event: 'member-join',
  attempt: 1,
  started: '2026-12-22T14:00:00Z',
  state: 'ok',
  exit: 'exit status 0',
  ...more,
});

describe('the history over restarts', () => {
  it('distinguishes a stop from a crash, and does not record known members again', async () => {
    const first = recorder();
    first.finding({ type: 'join', member: member('web1') });
    await first.stop();
    now += 5_000;
    const second = recorder();
    second.finding({ type: 'join', member: member('web1') });
    second.finding({ type: 'join', member: member('web2') });
    expect(types(second)).toEqual(['start', 'join web1', 'stop', 'start', 'join web2']);
    expect(second.journal.entries().at(-2)?.text).toMatch(/^the previous run stopped gracefully at /);
    // Written without an end, as kill -9 leaves it.
    await second.journal.close();
    now += 5_000;
    const third = recorder();
    expect(third.journal.entries().at(-1)?.text).toMatch(/^the previous run ended unexpectedly after /);
    expect(warnings).toEqual([]);
    await third.stop();
  });

  it('marks a return as unobserved only if the first contact after a start reveals it', async () => {
    const first = recorder();
    for (const name of ['web1', 'web2'])
      first.finding({ type: 'failed', member: member(name), death: undefined });
    await first.stop();
    now += 30_000;
    const second = recorder();
    now += 5_000;
    second.finding({ type: 'join', member: member('web1') });
    now += 5_000;
    second.finding({ type: 'join', member: member('web2') });
    expect(second.journal.entries({ types: ['join'] }).map(({ unobserved }) => unobserved)).toEqual([
      true,
      undefined,
    ]);
    await second.stop();
  });

  it('records the tags that a member changed while the agent was stopped', async () => {
    const withRole = (role: string) => member('web1', { tags: new Map([['role', role]]) });
    const first = recorder();
    first.finding({ type: 'join', member: withRole('web') });
    await first.stop();
    const second = recorder();
    second.finding({ type: 'join', member: withRole('db') });
    expect(second.journal.entries().at(-1)).toMatchObject({
      type: 'update',
      changed: ['role'],
      unobserved: true,
    });
    await second.stop();
  });

  it('goes on in memory where the disk cannot be written, and says so once', async () => {
    const history = recorder('/proc/self/missing');
    for (let n = 0; n < 5; n += 1)
      history.event({ type: 'user', name: `e${n}`, ltime: n, payload: null, coalesce: false });
    await history.stop();
    expect(types(history)).toHaveLength(7);
    expect(warnings).toEqual([expect.stringMatching(/^The agent cannot save the history in /)]);
  });
});

describe('a flood', () => {
  it('of events or suspicions is counted at the point where it happened', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const history = recorder('');
    for (let n = 0; n < 150; n += 1) {
      history.event({ type: 'user', name: 'deploy', ltime: n, payload: null, coalesce: false });
      history.finding({ type: 'accused', by: 'liar' });
    }
    expect(history.journal.entries()).toHaveLength(201);
    vi.advanceTimersByTime(10_000);
    const counts = (): unknown[] => history.journal.entries({ after }).map(({ type, text }) => [type, text]);
    const after = history.journal.last - 2;
    const text = '50 more entries of this type within 10 seconds';
    expect(counts()).toEqual([
      ['event', text],
      ['accused', text],
    ]);
    for (let n = 0; n < 101; n += 1) history.finding({ type: 'accused', by: 'liar' });
    await history.stop();
    expect(counts().slice(-2)).toEqual([
      ['accused', '1 more entries of this type within 10 seconds'],
      ['stop', 'without leaving the cluster'],
    ]);
  });
});

describe('the history of handlers', () => {
  it("never contains a command, which may include a password, or a program's output", async () => {
    const history = recorder();
    const secret = 'hunter2';
    history.run(run(`user:deploy=TOKEN=${secret} /srv/hooks/deploy.sh --key ${secret}`));
    history.run(run(`curl -u me:${secret} x`, { state: 'failed', exit: `exit status 7; ${secret}` }));
    history.run(
      run('hosts', { kind: 'renderer', state: 'failed', exit: secret, step: 'check', stderr: secret }),
    );
    await history.stop();
    const kept = readFileSync(join(folder, 'history.jsonl'), 'utf8');
    expect(kept).not.toContain(secret);
    expect(types(history)).toEqual(['start', 'handler deploy.sh', 'handler curl', 'renderer hosts', 'stop']);
    expect(history.journal.entries()[2]).toMatchObject({ ok: false, exit: 'exit status 7' });
    expect(history.journal.entries()[3]?.text).toBe('failed (check failed) on member-join');
  });

  it('counts a flood, and keeps the failure in it', async () => {
    const history = recorder('');
    for (let n = 0; n < 1_000; n += 1) history.run(run('hosts'));
    history.run(run('hosts', { state: 'failed', exit: 'exit status 1' }));
    await history.stop();
    const kept = history.journal.entries({ types: ['handler'] });
    expect(kept).toHaveLength(102);
    expect(kept.at(-1)?.text).toBe('900 more entries of this type within 10 seconds');
    expect(kept.filter(({ ok }) => ok === false)).toHaveLength(1);
  });
});

it('records what changed in a member, and the start and end of holds', () => {
  const history = recorder('');
  const before = member('web1', {
    tags: new Map([
      ['role', 'web'],
      ['v', '1'],
    ]),
  });
  history.finding({
    type: 'update',
    before,
    member: { ...before, port: 7_000, tags: new Map([['role', 'web']]) },
  });
  history.held('renderer', 'hosts', '');
  history.held('renderer', 'hosts', 'min_members: 1 member in view');
  history.held('renderer', 'hosts', '');
  const [, update, ...holds] = history.journal.entries();
  expect(update).toMatchObject({ type: 'update', changed: ['v'], tags: { role: 'web' } });
  expect(update?.text).toMatch(/^tag v; address .*:7000$/);
  expect(holds.map(({ type, text }) => `${type} ${text}`)).toEqual([
    'hold renderer: min_members: 1 member in view',
    'release renderer resumed',
  ]);
});

describe('jobs and settings in the history', () => {
  const id = '20261222-140000-k3x9qa';

  it('stores the run, the user and the signer, and finds the entry by type and by target after a restart', async () => {
    const first = recorder();
    first.job({ id, job: 'deploy', state: 'started', by: 'anna' });
    first.job({
      id,
      job: 'deploy',
      node: 'web1',
      state: 'timed-out',
      by: 'anna',
      signer: 'ops@example.com',
      reason: 'no exit within 10m',
    });
    first.setting({ key: 'color', deleted: true, by: 'anna@web1' });
    await first.stop();
    const second = recorder();
    expect(
      second.journal.entries({ types: ['job', 'setting'] }).map(({ name, text }) => `${name}: ${text}`),
    ).toEqual([
      `deploy: run ${id} started (requested by anna)`,
      `deploy: run ${id} timed out on web1 (requested by anna, signed by ops@example.com): no exit within 10m`,
      'color: deleted by anna@web1',
    ]);
    expect(second.journal.entries({ types: ['job'], node: (name) => name === 'web1' })).toMatchObject([
      { run: id, state: 'timed-out', signer: 'ops@example.com', ok: false },
    ]);
    expect(warnings).toEqual([]);
    await second.stop();
  });

  it('keeps every job entry during a flood of refusals and setting changes', async () => {
    const history = recorder('');
    for (let n = 0; n < 300; n += 1) history.job({ id, job: 'deploy', node: `web${n}`, state: 'succeeded' });
    for (let n = 0; n < 2_000; n += 1) {
      history.job({ id, job: 'deploy', node: 'me', state: 'refused' });
      history.setting({ key: `key${n}`, deleted: false, by: 'anna' });
    }
    await history.stop();
    expect(history.journal.entries().filter(({ state }) => state === 'succeeded')).toHaveLength(300);
    expect(history.journal.entries({ types: ['setting'] }).at(-1)?.text).toMatch(/^1900 more entries/);
  });

  it('counts the results of runs and of this host, but not progress, refusals or other targets', () => {
    const history = recorder('');
    for (const state of ['started', 'failed', 'resumed', 'failed'] as const)
      history.job({ id, job: 'deploy', state });
    for (const state of ['refused', 'running', 'timed-out'] as const)
      history.job({ id, job: 'deploy', node: 'me', state });
    history.job({ id, job: 'deploy', node: 'web1', state: 'failed' });
    expect(history.jobCounters.list()).toEqual([
      { scope: 'run', job: 'deploy', result: 'failed', count: 2 },
      { scope: 'host', job: 'deploy', result: 'timed-out', count: 1 },
    ]);
  });

  it('shortens a long reason from another member', () => {
    const history = recorder('');
    history.job({ id, job: 'deploy', node: 'web1', state: 'failed', reason: 'x'.repeat(100_000) });
    expect(history.journal.entries().at(-1)?.text?.length).toBeLessThan(500);
  });
});

it('quotes the name of a requester that imitates a signer', () => {
  const { text } = jobFact({ id: '1', job: 'deploy', state: 'succeeded', by: 'bob, signed by alice' });
  expect(text).toContain('(requested by "bob, signed by alice")');
});

describe('a history without a state directory', () => {
  it('survives a planned restart', async () => {
    const warn = (text: string) => warnings.push(text);
    const start = (inherited?: RestartState) => {
      const stores = new Stores({ clock: SYSTEM_CLOCK, disk: undefined, inherited, warn });
      const values = { state_dir: '', history_size: 100, history_age: 1e10 };
      return {
        stores,
        history: new HistoryRecorder({ nodeName: 'me', values, now: () => new Date(now), stores, warn }),
      };
    };
    const old = start();
    await old.history.stop();
    expect(types(start(old.stores.restartState()).history)).toEqual(['start', 'stop', 'start']);
  });
});

it.each([
  [101, 1],
  [102, 2],
])('after conflicts over %i names, has %i entries for a repeated conflict', async (names, entries) => {
  const history = recorder();
  const [address, rival] = [
    { ip: '10.0.0.1', port: 1 },
    { ip: '10.0.0.2', port: 1 },
  ];
  for (let i = 0; i <= names; i += 1)
    history.finding({ type: 'conflict', node: `m${i % names}`, address, rival });
  expect(types(history).filter((type) => type === 'conflict m0')).toHaveLength(entries);
  await history.stop();
});
