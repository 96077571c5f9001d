import { describe, expect, it } from 'vitest';
import type { Verdict } from '../../../../src/api/service.ts';
import { Checks, type Probed } from '../../../../src/features/checks/checks.ts';
import type { CheckSpec } from '../../../../src/features/checks/spec.ts';

function specOf(name: string, more: Partial<CheckSpec> = {}): CheckSpec {
  return {
    name,
    kind: 'tcp',
    target: '127.0.0.1:80',
    intervalMs: 10_000,
    timeoutMs: 5_000,
    failures: 2,
    passes: 2,
    warning: undefined,
    tag: { name: 'health', word: undefined },
    fingerprint: name,
    ...more,
  };
}

/** Checks in virtual time. Each look takes `tookMs` and comes to what `answers` say. */
function rig(specs: readonly CheckSpec[], presumed: Verdict | undefined = undefined, random = 0.5) {
  let now = 0;
  const timers = new Set<{ readonly at: number; readonly wake: () => void }>();
  const wakeAt = (at: number, wake: () => void): (() => void) => {
    const timer = { at, wake };
    timers.add(timer);
    return () => void timers.delete(timer);
  };
  const looks: string[] = [];
  const tags: string[] = [];
  const verdicts: string[] = [];
  const answers = new Map<string, Probed>();
  const state = { tookMs: 0, most: 0, running: 0 };
  const checks = new Checks(
    {
      clock: { now: () => now, wall: () => now, after: (ms, action) => wakeAt(now + ms, action) },
      random: () => random,
      probe: async (spec, until) => {
        looks.push(`${spec.name}@${now}`);
        state.running += 1;
        state.most = Math.max(state.most, state.running);
        await new Promise<void>((resolve) => {
          if (state.tookMs === 0) resolve();
          else {
            wakeAt(now + state.tookMs, resolve);
            until.addEventListener('abort', () => resolve());
          }
        });
        state.running -= 1;
        return answers.get(spec.name) ?? { verdict: 'passing', text: 'well', output: '' };
      },
      onTags: (kept) => void tags.push([...kept].map((pair) => pair.join('=')).join(' ')),
      onVerdict: (name, verdict, text) => void verdicts.push(`${name} ${verdict}: ${text}`),
      onRun: () => undefined,
    },
    specs,
    () => presumed,
  );
  const settle = async (): Promise<void> => {
    for (let turn = 0; turn < 30; turn += 1) await Promise.resolve();
  };
  const advance = async (until: number): Promise<void> => {
    for (;;) {
      await settle();
      const [next] = [...timers].sort((a, b) => a.at - b.at);
      if (next === undefined || next.at > until) break;
      timers.delete(next);
      now = Math.max(now, next.at);
      next.wake();
    }
    now = until;
  };
  return { checks, looks, tags, verdicts, answers, state, advance, timers };
}

const BAD: Probed = { verdict: 'failing', text: 'HTTP 503', output: 'no database' };

describe('a recheck after a job', () => {
  it('ignores earlier results, probes once per second, and then returns to the interval', async () => {
    const { checks, looks, advance } = rig([specOf('web')]);
    checks.start();
    await advance(2_000);
    const ended = new AbortController();
    const unpassed = checks.recheck(ended.signal, () => true);
    expect(unpassed()).toEqual(["check 'web' has no new result yet"]);
    await advance(2_500);
    expect(unpassed()).toEqual(["check 'web' has passed 1 of 2 probes"]);
    await advance(3_500);
    expect(unpassed()).toEqual([]);
    ended.abort();
    await advance(15_000);
    expect(looks).toEqual(['web@500', 'web@2000', 'web@3000', 'web@4000', 'web@14000']);
  });

  it('does not count a probe that was already running, and starts no second probe meanwhile', async () => {
    const { checks, state, advance } = rig([specOf('web', { passes: 1 })]);
    state.tookMs = 300;
    checks.start();
    await advance(600);
    const unpassed = checks.recheck(new AbortController().signal, () => true);
    await advance(1_000);
    expect(unpassed()).toEqual(["check 'web' has no new result yet"]);
    await advance(2_000);
    expect([unpassed(), state.most]).toEqual([[], 1]);
  });

  it('needs no additional passes although the service fails during each job', async () => {
    const { checks, answers, advance } = rig([specOf('web')]);
    const unpassed = checks.recheck(new AbortController().signal, () => true);
    for (let at = 0; at < 20_000; at += 5_000) {
      answers.set('web', BAD);
      await advance(at + 2_500);
      expect(unpassed()).toEqual(["check 'web' fails: HTTP 503"]);
      answers.delete('web');
      await advance(at + 4_500);
      expect(unpassed()).toEqual([]);
    }
  });

  it('accepts warnings, and skips checks that are not relevant', async () => {
    const { checks, answers, advance } = rig([specOf('disk'), specOf('stopped')]);
    answers.set('disk', { ...BAD, verdict: 'warning' }).set('stopped', BAD);
    const unpassed = checks.recheck(new AbortController().signal, ({ name }) => name !== 'stopped');
    await advance(1_500);
    expect(unpassed()).toEqual([]);
  });
});

describe('checks', () => {
  it('run soon after startup, then at an offset that staggers hosts, then once per interval', async () => {
    const { checks, looks, advance } = rig([specOf('web')]);
    checks.start();
    await advance(30_000);
    expect(looks).toEqual(['web@500', 'web@5500', 'web@15500', 'web@25500']);
  });

  it('publish the previous status until the first result, and each change after that', async () => {
    const { checks, tags, verdicts, answers, advance } = rig([specOf('web')], 'passing');
    expect(tags).toEqual(['health=passing']);
    answers.set('web', BAD);
    checks.start();
    await advance(1_000);
    expect(tags).toEqual(['health=passing', 'health=failing']);
    answers.delete('web');
    await advance(60_000);
    expect([tags.at(-1), verdicts]).toEqual([
      'health=passing',
      ['web failing: HTTP 503', 'web passing: well'],
    ]);
  });

  it('report their status with the last output and any contrary results', async () => {
    const { checks, answers, advance } = rig([
      specOf('web'),
      specOf('s3', { tag: { name: 's3', word: 'ready' } }),
    ]);
    expect(checks.list()[0]).toMatchObject({ verdict: null, last: null });
    checks.start();
    await advance(1_000);
    answers.set('web', BAD);
    await advance(6_000);
    expect(checks.list()).toMatchObject([
      {
        name: 'web',
        verdict: 'passing',
        against: 1,
        needed: 2,
        last: { text: 'HTTP 503', output: 'no database' },
      },
      { name: 's3', tag: 's3=ready', verdict: 'passing', against: 0 },
    ]);
  });

  it('keep their interval if all 256 network checks take as long as their timeout', async () => {
    const { checks, looks, state, advance } = rig(Array.from({ length: 256 }, (_, i) => specOf(`c${i}`)));
    state.tookMs = 5_000;
    checks.start();
    await advance(16_000);
    expect(looks.filter((look) => look.startsWith('c255@'))).toEqual(['c255@500', 'c255@5500', 'c255@15500']);
  });

  it('run at most 32 programs at a time, and the others in turn', async () => {
    const specs = Array.from({ length: 80 }, (_, i) => specOf(`c${i}`, { kind: 'command' }));
    const { checks, looks, state, advance } = rig(specs);
    state.tookMs = 15_000;
    checks.start();
    await advance(50_000);
    expect(state.most).toBe(32);
    expect(looks.slice(0, 3)).toEqual(['c0@500', 'c1@502', 'c2@504']);
    expect(new Set(looks.slice(0, 80).map((look) => look.split('@')[0])).size).toBe(80);
  });

  it('keep running after a reload that removed many queued checks', async () => {
    const specs = Array.from({ length: 80 }, (_, i) => specOf(`c${i}`, { kind: 'command' }));
    const { checks, looks, state, advance } = rig(specs);
    state.tookMs = 15_000;
    checks.start();
    await advance(1_000);
    checks.replace(specs.slice(-1));
    await advance(2_000);
    expect(looks.at(-1)).toMatch('c79@');
  });

  it('back off when a probe is stuck and cannot be killed', async () => {
    const { checks, looks, answers, advance } = rig([specOf('nfs')]);
    answers.set('nfs', { ...BAD, isStuck: true });
    checks.start();
    await advance(3_600_000);
    expect(looks.length).toBeLessThan(12);
  });

  it('keep their status across a reload that does not change them; a new check has no status at first', async () => {
    const { checks, tags, answers, advance, timers } = rig([specOf('web'), specOf('old')]);
    answers.set('web', BAD);
    checks.start();
    await advance(1_000);
    const fresh = specOf('new', { tag: { name: 'new', word: undefined } });
    checks.replace([specOf('web'), fresh]);
    expect(tags.at(-1)).toBe('health=failing');
    await advance(2_000);
    expect(tags.at(-1)).toBe('health=failing new=passing');
    await checks.stop();
    expect(timers.size).toBe(0);
  });

  it('keep their last status after a configuration change until the next result', async () => {
    const { checks, tags, answers, advance } = rig([specOf('web')]);
    answers.set('web', BAD);
    checks.start();
    await advance(1_000);
    const before = tags.length;
    checks.replace([specOf('web', { fingerprint: 'another', timeoutMs: 9 })]);
    checks.replace([specOf('web', { fingerprint: 'a third', timeoutMs: 8 })]);
    expect(new Set(tags.slice(before))).toEqual(new Set(['health=failing']));
    answers.delete('web');
    await advance(2_000);
    expect(tags.at(-1)).toBe('health=passing');
    await checks.stop();
  });

  it('stop running probes when the agent stops', async () => {
    const { checks, state, advance } = rig([specOf('slow')]);
    state.tookMs = 1e9;
    checks.start();
    await advance(1_000);
    await checks.stop();
    expect(state.running).toBe(0);
  });
});

it('reports only a probe that is recent enough, and probes for the next request', async () => {
  const { checks, answers, advance } = rig([specOf('app')]);
  checks.start();
  await advance(2_000);
  answers.set('app', { verdict: 'failing', text: 'HTTP 500', output: '' });
  expect([checks.report(() => true, undefined), checks.report(() => true, 0)]).toEqual([
    { result: 'passing' },
    { result: 'pending' },
  ]);
  await advance(2_100);
  expect(checks.report(() => true, 100)).toEqual({
    result: 'failing',
    reason: "check 'app' fails: HTTP 500",
    isConfirmed: false,
    isStopped: false,
  });
  expect(checks.report(() => false, 100)).toEqual({ result: 'none' });
});
