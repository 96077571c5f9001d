import { afterAll, expect, it } from 'vitest';
import { LATE_PROBE, startSerf, stopAll } from '../support/agents.ts';
import { startHandle } from '../support/library-clusters.ts';
import { until } from '../support/until.ts';
import { complaints, describeMixed } from './mixed.ts';

const GROUP = 31;
const KEY = Buffer.alloc(32, 5);
const PATIENT = { timeoutMs: 20_000 };

afterAll(stopAll);

describeMixed('the direct channel', (real) => {
  it('leaves the log of Serf clean when Serf replaces an agent that had a session', async () => {
    const [ipA, ipB] = [real.ip(GROUP, 1), real.ip(GROUP, 2)];
    const options = { keys: [KEY], profile: 'lan' } as const;
    const a = await startHandle('a', ipA, options);
    const b = await startHandle('b', ipB, options);
    await a.join([ipB]);
    await until(() => a.direct.support('b') === 'yes');
    await b.shutdown();
    const args = ['-profile=lan', `-encrypt=${KEY.toString('base64')}`];
    const serf = await startSerf({ name: 'b', ip: ipB, binary: real.binary, args });

    // Node a still has its session, so Serf receives messages first, and hellos of both kinds afterwards.
    const sendMessage = (): void => a.direct.send('b', 't', Buffer.alloc(1_024, 'payload'));
    sendMessage();
    const unsupported = { code: 'ERR_DIRECT_UNSUPPORTED' };
    await expect(a.direct.request('b', 't', KEY, PATIENT)).rejects.toMatchObject(unsupported);
    await a.join([ipB]);
    await until('the downgrade is noticed', () => a.direct.support('b') === 'no', 30_000);
    sendMessage();
    await new Promise<void>((resolve) => a.ping('b', resolve));

    expect(a.counters().get('direct-messages-sent')).toBe(1);
    expect((await serf.members()).get('a')?.status).toBe('alive');
    // Serf refutes the incarnation and the suspicion that belong to the agent that it replaced.
    expect(complaints(serf).filter((line) => !line.includes('Refuting') && !LATE_PROBE.test(line))).toEqual(
      [],
    );
  });
});
