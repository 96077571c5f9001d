import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { shownHandler } from '../../../../src/api/handlers.ts';
import type { RunSummary } from '../../../../src/api/jobs.ts';
import { ephemeralTags } from '../../../../src/events/ephemeral.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { needs } from '../../../support/machine.ts';
import { rig } from './harness.ts';
import { HANDLERS, RENDERERS } from './runs.ts';

const OPEN_METRICS = { accept: 'application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5' };

function member(name: string, status: MemberInfo['status']): MemberInfo {
  const versions = {
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 4,
  };
  return { name, status, addr: Uint8Array.of(10, 0, 0, 1), port: 7946, tags: new Map(), ...versions };
}

const RUN_ID = '20261226-060102-k3x9qa';

function jobRun(fields: Pick<RunSummary, 'state'> & Partial<RunSummary>): RunSummary {
  const startedAt = new Date(0).toISOString();
  return {
    id: RUN_ID,
    job: 'deploy',
    by: 'ops',
    coordinator: 'db1',
    startedAt,
    total: 3,
    counts: {},
    ...fields,
  };
}

async function busy() {
  const rigged = await rig();
  const { backend, measured } = rigged;
  backend.handlerList = [...HANDLERS];
  backend.rendererList = [...RENDERERS];
  backend.nodeFigures = {
    members: [
      member('a', 'alive'),
      { ...member('b', 'alive'), agent: 'reeve 0.2.0' },
      member('db"7\n', 'failed'),
    ],
    counters: new Map([
      ['drop:event-duplicate', 4],
      ['serf.member.failed', 1],
      ['datagrams-sent', 12],
    ]),
    stats: new Map([['event_time', '17']]),
    loads: [{ what: 'intent queue', size: 3, limit: 4_096 }],
    jobCounts: [
      { scope: 'run', job: 'deploy', result: 'failed', count: 2 },
      { scope: 'host', job: 'deploy', result: 'succeeded', count: 3 },
    ],
    isDrained: true,
  };
  backend.jobList = {
    node: 'db1',
    jobs: [{ name: 'deploy', drain: true, reboot: false, signed: false, timeoutMs: 1_000 }],
    runs: [
      jobRun({ state: 'running', counts: { draining: 1, waiting: 2 } }),
      jobRun({ state: 'running', coordinator: 'web1' }),
      jobRun({ state: 'interrupted', coordinator: 'web2' }),
      jobRun({ state: 'failed', endedAt: new Date(90_000).toISOString(), counts: { failed: 3 } }),
      jobRun({ state: 'failed', endedAt: new Date(60_000).toISOString() }),
    ],
  };
  measured.sample('reeve.rtt', 3);
  measured.sample('nobody.asked', 3);
  return rigged;
}

describe('/metrics', () => {
  it('reports members, queues, drops, runs and round-trip times', async () => {
    await using rigged = await busy();
    const { text, headers } = await rigged.get('/metrics');
    expect(headers['content-type']).toBe('text/plain; version=0.0.4; charset=utf-8');
    const lines = text.split('\n');
    for (const line of [
      'reeve_members{status="alive"} 2',
      'reeve_members{status="left"} 0',
      'reeve_failed_member{member="db\\"7\\n"} 1',
      'reeve_agents{agent="other"} 1',
      'reeve_agents{agent="reeve 0.2.0"} 1',
      'reeve_dropped_total{reason="event-duplicate"} 4',
      'reeve_member_events_total{event="failed"} 1',
      'reeve_datagrams_total{direction="sent"} 12',
      'reeve_lamport_time{clock="event"} 17',
      'reeve_queue_length{queue="intent_queue"} 3',
      'reeve_queue_limit{queue="intent_queue"} 4096',
      'reeve_runs_total{kind="handler",name="notify"} 3',
      'reeve_last_run_ok{kind="handler",name="notify"} 0',
      'reeve_last_run_duration_seconds{kind="renderer",name="haproxy"} 0.02',
      'reeve_duty_owned{duty="vip"} 1',
      'reeve_duty_vacant{duty="vip"} 0',
      'reeve_held{kind="renderer",name="haproxy"} 1',
      'reeve_round_trip_seconds_bucket{le="0.0025"} 0',
      'reeve_round_trip_seconds_bucket{le="0.005"} 1',
      'reeve_round_trip_seconds_count 1',
    ]) {
      expect(lines).toContain(line);
    }
  });

  it('reports the runs that this node coordinates, the results on this host and the settings, without run IDs', async () => {
    await using rigged = await busy();
    const { text } = await rigged.get('/metrics');
    expect(text.split('\n')).toEqual(
      expect.arrayContaining([
        'reeve_job_runs_total{job_name="deploy",result="failed"} 2',
        'reeve_job_runs_total{job_name="deploy",result="succeeded"} 0',
        'reeve_job_results_total{job_name="deploy",result="succeeded"} 3',
        'reeve_job_results_total{job_name="deploy",result="failed"} 0',
        'reeve_job_active_runs{job_name="deploy"} 1',
        'reeve_job_targets{job_name="deploy",state="waiting"} 2',
        'reeve_job_targets{job_name="deploy",state="failed"} 0',
        'reeve_job_last_run_timestamp_seconds{job_name="deploy",result="failed"} 90',
        'reeve_job_interrupted_runs{job_name="deploy"} 1',
        'reeve_job_drained 1',
        'reeve_settings 0',
      ]),
    );
    expect(text).not.toContain(RUN_ID);
  });

  it('passes promtool', needs({ program: 'promtool' }), async () => {
    await using rigged = await busy();
    const { text: input } = await rigged.get('/metrics');
    expect(execFileSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8', stdio: 'pipe' })).toBe(
      '',
    );
  });

  it('serves OpenMetrics to clients that accept it, repeatedly', async () => {
    await using rigged = await busy();
    for (const headers of [OPEN_METRICS, {}, OPEN_METRICS]) {
      const { text, headers: got } = await rigged.get('/metrics', { headers });
      const isOpen = headers === OPEN_METRICS;
      expect(got['content-type']).toContain(isOpen ? 'application/openmetrics-text' : 'text/plain');
      expect(text.endsWith('# EOF\n')).toBe(isOpen);
      expect(text).toContain(`# TYPE reeve_dropped${isOpen ? '' : '_total'} counter\n`);
      expect(text).toContain('\nreeve_dropped_total{reason="event-duplicate"} 4\n');
    }
  });

  it('counts a failed ephemeral host, but does not name it for the alert', async () => {
    await using rigged = await busy();
    const members = [{ ...member('spot', 'failed'), tags: ephemeralTags(true), expectedBack: false }];
    rigged.backend.nodeFigures = { ...rigged.backend.nodeFigures, members };
    const { text } = await rigged.get('/metrics');
    expect(text).toContain('reeve_members{status="failed"} 1');
    expect(text).not.toContain('reeve_failed_member{');
  });

  it('stops reporting a member that is no longer listed as failed', async () => {
    await using rigged = await busy();
    await rigged.get('/metrics');
    rigged.backend.nodeFigures = { ...rigged.backend.nodeFigures, members: [member('a', 'alive')] };
    expect((await rigged.get('/metrics')).text).not.toContain('reeve_failed_member{');
  });
});

describe('handlers and renderers', () => {
  it.each([
    ['dns', 'dns'],
    ['/usr/bin/notify --password=x', 'notify'],
    ['user:deploy=./deploy.sh', 'deploy.sh'],
    ['*=TOKEN=x /srv/deploy.sh --key x', 'deploy.sh'],
    ["*=TOKEN='my secret word' notify", 'script'],
    ['member-join="my word" x', 'script'],
    ['cd /srv && ./x', 'cd'],
    ['*=$(cat /secret)', 'script'],
  ])('the name %j is exported as %j', (name, shown) => {
    expect(shownHandler(name)).toBe(shown);
  });

  it('are shown without their commands or output', async () => {
    await using rigged = await busy();
    for (const path of ['/v1/handlers', '/v1/renderers', '/metrics']) {
      const { status, text } = await rigged.get(path);
      expect([path, status, text.includes('s3cret')]).toEqual([path, 200, false]);
    }
    expect(JSON.parse((await rigged.get('/v1/renderers')).text).renderers).toMatchObject([
      {
        name: 'haproxy',
        left_out: [{ name: 'web9' }],
        holds: ['2 members would go at once'],
        last: { ok: false },
      },
    ]);
  });
});

it.each([100, 101])('/metrics names 100 of %i failed members, and counts all', async (count) => {
  await using rigged = await busy();
  const members = Array.from({ length: count }, (_, i) => member(`m${i}`, 'failed'));
  rigged.backend.nodeFigures = { ...rigged.backend.nodeFigures, members };
  const { text } = await rigged.get('/metrics');
  expect(text.match(/^reeve_failed_member\{/gm)).toHaveLength(100);
  expect(text).toContain(`reeve_members{status="failed"} ${count}\n`);
});
