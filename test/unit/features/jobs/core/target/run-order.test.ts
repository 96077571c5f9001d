import { describe, expect, it } from 'vitest';
import { MAX_STORED_RUNS } from '../../../../../../src/features/jobs/core/target/run-table.ts';
import { Host, ID, startMessage, term } from './host.ts';

/** The later run has the smallest ID, as if its coordinator's clock were behind. */
const LATER = '20261225-000000-bbbbbb';
const EARLIER = '20261227-000000-cccccc';

function execute(host: Host, id: string, job = 'plain'): void {
  host.start({ id, job });
  host.endScript({}, id);
}

/** Starts a rolling run. Without `earlier`, the request is that of an older release. */
function roll(
  host: Host,
  {
    id = ID,
    epoch = 1,
    earlier,
    overwrite,
  }: { id?: string; epoch?: number; earlier?: string[]; overwrite?: string[] },
) {
  const message = startMessage({ id, epoch });
  const run = { ...message.run, witnesses: ['web2'], ...(earlier && { earlier }) };
  return host.ask('job-start', { ...message, run, ...(overwrite && { overwrite }) }).record;
}

describe('a rolling run', () => {
  it('executes after an earlier run, and after a later run only with -overwrite', () => {
    const host = new Host();
    execute(host, EARLIER);
    execute(host, LATER);
    expect(roll(host, { earlier: [EARLIER] })).toMatchObject({
      state: 'refused',
      cause: 'later-run',
      reason: expect.stringContaining(LATER),
    });
    expect(roll(host, { epoch: 2, earlier: [EARLIER, LATER] })?.state).toBe('refused');
    expect(roll(host, { epoch: 3, overwrite: [LATER] })?.state).toBe('running');
  });

  it('is still refused after the later run was evicted and the agent has crashed', () => {
    const host = new Host();
    execute(host, LATER);
    for (let at = 0; at <= MAX_STORED_RUNS; at += 1)
      execute(host, `20261226-050000-${100_000 + at}`, 'other');
    host.crash();
    expect(host.disk.has(LATER)).toBe(false);
    expect(roll(host, { earlier: [] })?.state).toBe('refused');
    const { latest } = host.ask('job-survey', { id: EARLIER, job: 'plain' });
    expect(roll(host, { id: EARLIER, earlier: [...latest] })?.state).toBe('running');
  });

  it('is still refused after an even earlier run was resumed on the host', () => {
    const host = new Host();
    execute(host, LATER);
    host.start({ id: EARLIER, epoch: 2 });
    host.endScript({}, EARLIER);
    expect(roll(host, { earlier: [EARLIER] })?.state).toBe('refused');
  });

  it('from an older release is refused if the host knew it before executing another run', () => {
    const host = new Host();
    host.ask('job-store', { id: ID, term: term(1) });
    execute(host, LATER);
    expect(roll(host, { epoch: 2 })?.state).toBe('refused');
    expect(roll(host, { id: EARLIER })?.state).toBe('running');
  });
});

it('reports a run that is about to begin to the next survey of the same job', () => {
  const host = new Host();
  expect(host.ask('job-survey', { id: ID, job: 'plain' }, 'a').open).toEqual([]);
  expect(host.ask('job-survey', { id: EARLIER, job: 'other' }, 'b').open).toEqual([]);
  expect(host.ask('job-survey', { id: LATER, job: 'plain' }, 'b').open).toEqual([
    { id: ID, coordinator: 'a' },
  ]);
});
