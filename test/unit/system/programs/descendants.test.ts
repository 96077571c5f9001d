import { expect, it } from 'vitest';
import { holdTimers } from '../../../support/held-timers.ts';
import { needs } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';
import { alive, namedHandler, namedRunner } from '../../handlers/harness.ts';

const TIMEOUT_MS = 60_321;

it(
  "a probe's timeout ends a descendant in another session, but not a detached daemon",
  needs('/proc', { program: 'setsid' }),
  async () => {
    const timeout = holdTimers(TIMEOUT_MS);
    const child = (name: string) => `setsid sh -c 'echo $$ >DIR/${name}; exec sleep 60' >/dev/null 2>&1`;
    const run = `(${child('daemon')} &); ${child('client')} & wait`;
    const { runner, expand, file } = namedRunner([]);
    const probe = expand(namedHandler('probe', { run, timeoutMs: TIMEOUT_MS }));
    const done = runner.runQuietly(probe, new Map(), new AbortController().signal);
    const pids = () => ['client', 'daemon'].map((name) => Number(file(name)));
    await until('both processes', () => pids().every(Boolean));
    await timeout.expire();
    await done;
    const states = pids().map(alive);
    for (const pid of pids().filter(alive)) process.kill(pid);
    expect(states).toEqual([false, true]);
  },
);
