import { afterAll, expect, it } from 'vitest';
import { LATE_PROBE, startSerf, stopAll } from '../support/agents.ts';
import { start } from '../support/library-clusters.ts';
import { until } from '../support/until.ts';
import { complaints, describeMixed } from './mixed.ts';

const GROUP = 38;

afterAll(stopAll);

describeMixed('event digests', (real) => {
  it('are skipped by Serf, which answers the probes, accepts the coordinates and logs nothing', async () => {
    const [ipA, ipB] = [real.ip(GROUP, 1), real.ip(GROUP, 2)];
    const serf = await startSerf({ name: 'b', ip: ipB, binary: real.binary, args: ['-profile=lan'] });
    const a = await start('a', ipA, { profile: 'lan' });
    await a.join([ipB]);
    await serf.cli(['event', 'deploy']);
    await until('the event arrives', () => a.counters().has('serf.events'), 30_000);

    // Digests start one probe interval after the event. Serf probes as often as this node does.
    const probes = (): number => a.counters().get('probe:succeeded') ?? 0;
    const before = probes();
    await until('four more probes', () => probes() >= before + 4, 30_000);

    expect((await serf.cli(['rtt', 'a'])).stdout).toContain('Estimated');
    expect(serf.logs()).not.toContain('Rejected coordinate');
    expect(complaints(serf).filter((line) => !LATE_PROBE.test(line))).toEqual([]);
  });
});
