import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { kill, type Running, reeveOutput, spawnReeve, startProgram, stopAll } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { describeWithPrometheus, PROMETHEUS_BIN } from '../../support/interop.ts';
import { until } from '../../support/until.ts';

/** The real Prometheus with the configuration, the alerts and the dashboard of `packaging/`, and three agents. */

const ROOT = join(import.meta.dirname, '../../..');
const PACKAGING = join(ROOT, 'packaging');
const NODES = ['one', 'two', 'three'];
const addressOf = (node: string): string => `127.115.0.${NODES.indexOf(node) + 1}`;
const PROMETHEUS = '127.115.0.9:9090';

interface Answer<T> {
  readonly status: string;
  readonly error?: string;
  readonly data: T;
}

async function ask<T>(path: string, search: Readonly<Record<string, string>> = {}): Promise<Answer<T>> {
  const response = await fetch(`http://${PROMETHEUS}/api/v1/${path}?${new URLSearchParams(search)}`);
  return (await response.json()) as Answer<T>;
}

/** The expressions of the dashboard, with its variables filled in. */
function expressions(rateInterval = '10s'): readonly string[] {
  const { panels } = JSON.parse(readFileSync(join(PACKAGING, 'grafana/reeve.json'), 'utf8')) as {
    readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
  };
  return panels.flatMap(({ targets }) =>
    targets.map(({ expr }) =>
      expr.replaceAll('$job', 'reeve').replaceAll('$node', '.*').replaceAll('$__rate_interval', rateInterval),
    ),
  );
}

describeWithPrometheus('the real Prometheus', () => {
  const folder = folderOfFile();
  const running = new Map<string, Running>();

  function startAgent(node: string): void {
    const ip = addressOf(node);
    const words = [
      ...['run', `-node=${node}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, '-profile=local'],
      ...[`-http-addr=${ip}:7470`, `-retry-join=${addressOf('one')}`, '-retry-interval=1s'],
      '-http-token-file=token',
      ...['-tag=role=web', '-event-handler=user:deploy=true'],
    ];
    running.set(node, spawnReeve(words, { cwd: folder }));
  }

  beforeAll(async () => {
    writeFileSync(join(folder, 'token'), 'a-token-that-only-this-test-uses\n', { mode: 0o600 });
    for (const node of NODES) startAgent(node);
    const shipped = readFileSync(join(PACKAGING, 'prometheus/prometheus.yml'), 'utf8');
    const quick = 'global: { scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 1s }\n';
    expect(shipped).toMatch(/^ +scrape_interval: 15s$/m);
    const config = shipped
      .replace('scrape_interval: 15s', 'scrape_interval: 1s')
      .replaceAll('# authorization:', 'authorization:')
      .replaceAll('/etc/prometheus/reeve-token', join(folder, 'token'))
      .replace('127.0.0.1:7470/v1/sd', `${addressOf('one')}:7470/v1/sd`)
      .replace(/^( +)http_sd_configs:\n( +)- url: .*$/m, '$&\n$2  refresh_interval: 1s');
    writeFileSync(join(folder, 'prometheus.yml'), quick + config);
    copyFileSync(join(PACKAGING, 'prometheus/reeve.rules.yml'), join(folder, 'shipped.yml'));
    const rules = readFileSync(join(folder, 'shipped.yml'), 'utf8');
    // The same alerts, sooner.
    writeFileSync(join(folder, 'reeve.rules.yml'), rules.replace(/for: \w+/g, 'for: 1s'));
    const flags = [
      '--config.file=prometheus.yml',
      `--web.listen-address=${PROMETHEUS}`,
      '--storage.tsdb.path=data',
    ];
    running.set('prometheus', startProgram([PROMETHEUS_BIN ?? 'prometheus', ...flags], { cwd: folder }));
  }, 120_000);

  afterAll(stopAll);

  const log = (): string => running.get('prometheus')?.output().slice(-4_000) ?? '';

  /** Nodes that are scraped, with how that goes. */
  async function targets(): Promise<readonly string[]> {
    type Target = { readonly labels: Readonly<Record<string, string>>; readonly health: string };
    const { data } = await ask<{ readonly activeTargets: readonly Target[] }>('targets').catch(() => ({
      data: { activeTargets: [] },
    }));
    return data.activeTargets.map(({ labels, health }) => `${labels['node']} ${health}`).sort();
  }

  async function firing(): Promise<readonly string[]> {
    type Alert = { readonly state: string; readonly annotations: Readonly<Record<string, string>> };
    const { data } = await ask<{ readonly alerts: readonly Alert[] }>('alerts');
    return data.alerts.flatMap(({ state, annotations }) =>
      state === 'firing' ? [annotations['summary'] ?? ''] : [],
    );
  }

  /** Evaluates the shipped rules with promtool. `labels` has the labels of each expected alert, reduced to those in `by`. */
  function expectAlerts(
    alert: string,
    series: readonly { readonly series: string; readonly values: string }[],
    { by, at, labels }: { readonly by: string; readonly at: string; readonly labels: readonly string[] },
  ): void {
    const test = {
      expr: `count by (${by}) (ALERTS{alertname="${alert}",alertstate="firing"})`,
      eval_time: at,
      exp_samples: labels.map((label) => ({ labels: `{${label}}`, value: 1 })),
    };
    expectRules({ input_series: series, promql_expr_test: [test] });
  }

  /** Runs one test group of promtool against the shipped rules. */
  function expectRules(group: object): void {
    const tests = [{ interval: '1m', ...group }];
    const file = join(folder, 'alerts-test.yml');
    writeFileSync(file, JSON.stringify({ rule_files: ['shipped.yml'], tests }));
    expect(execFileSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })).toContain('SUCCESS');
  }

  it('discovers all agents through one agent, and scrapes their metrics', async () => {
    await until(async () => (await targets()).join() === 'one up,three up,two up', {
      limitMs: 40_000,
      context: log,
      failFast: true,
    });
    reeveOutput(['event', `-rpc-addr=${addressOf('one')}:7373`, 'deploy']);
    const count = async (query: string): Promise<number> =>
      (await ask<{ readonly result: readonly unknown[] }>('query', { query })).data.result.length;
    await until(async () => (await count('reeve_last_run_ok == 1')) === 3, {
      limitMs: 20_000,
      context: log,
      failFast: true,
    });
    // Figures that appear only when something is wrong, or after some time.
    const mayBeEmpty = /reeve_failed_member|> 0$/;
    for (const query of expressions()) {
      const { status, error } = await ask('query', { query });
      expect([query, status, error]).toEqual([query, 'success', undefined]);
      if (!mayBeEmpty.test(query))
        await until(`data for ${query}`, async () => (await count(query)) > 0, { failFast: true });
    }
  });

  it.each([
    ['ReeveNoTargets', 'up{job="node"}', '1x10', ['job="reeve"']],
    ['ReeveNoTargets', 'up{job="reeve"}', '0x10', []],
    ['ReeveCheckFailing', 'reeve_check_status{check="web"}', '2x10', ['check="web"']],
    ['ReeveCheckFailing', 'reeve_check_status{check="web"}', '1x10', []],
    ['ReeveDnsDown', 'reeve_problems{what="dns",severity="critical"}', '1x10', ['']],
    ['ReeveDnsDown', 'reeve_problems{what="dns",severity="warning"}', '1x10', []],
    ['ReeveDutyVacant', 'reeve_duty_vacant{duty="vip"}', '1x10', ['']],
    ['ReeveDutyVacant', 'reeve_duty_vacant{duty="vip"}', '0x10', []],
    ['ReeveDutyFailing', 'reeve_duty_failing{duty="vip"}', '1x10', ['']],
    ['ReeveDutyFailing', 'reeve_duty_failing{duty="vip"}', '0x10', []],
    ['ReeveProblem', 'reeve_problems{what="added-later",severity="warning"}', '1x10', ['']],
    ['ReeveProblem', 'reeve_problems{what="dns",severity="warning"}', '1x10', ['']],
    ['ReeveProblem', 'reeve_problems{what="dns",severity="critical"}', '1x10', []],
    ['ReeveProblem', 'reeve_problems{what="maint",severity="warning"}', '1x10', []],
    ['ReeveDutyLease', 'reeve_problems{what="duty-lease"}', '1x10', ['']],
  ])('evaluates %s for %s at %s to %j', (alert, series, values, labels) => {
    expectAlerts(alert, [{ series, values }], { by: 'job, check', at: '5m', labels });
  });

  it.each([
    ['all agents see only failing instances', ['failing', 'failing', 'failing'], true],
    ['most agents see only failed instances', ['failed', 'failed', 'healthy'], true],
    ['only an isolated agent sees no healthy instance', ['failed', 'healthy', 'healthy'], false],
    ['all instances are in maintenance', ['maintenance', 'maintenance', 'maintenance'], false],
  ])('evaluates ReeveServiceDown when %s', (_, views, fires) => {
    const series = views.flatMap((seen, node) => [
      { series: `reeve_services{node="${node}"}`, values: '1x10' },
      ...['healthy', 'failing', 'maintenance', 'failed'].map((state) => ({
        series: `reeve_service_instances{node="${node}",service="api",state="${state}"}`,
        values: state === seen ? '2x10' : '0x10',
      })),
    ]);
    const labels = fires ? ['service="api"'] : [];
    expectAlerts('ReeveServiceDown', series, { by: 'service', at: '5m', labels });
  });

  it.each([
    ['the last run failed', 3_000, 2_000, true],
    ['a later run on another coordinator succeeded', 2_000, 3_000, false],
    ['the last run failed more than an hour ago', 200, 100, false],
  ])('evaluates ReeveJobFailed when %s', (_, failed, succeeded, fires) => {
    const series = Object.entries({ failed, succeeded }).map(([result, time], node) => ({
      series: `reeve_job_last_run_timestamp_seconds{node="${node}",job_name="deploy",result="${result}"}`,
      values: `${time}+0x70`,
    }));
    const labels = fires ? ['job_name="deploy",node="0"'] : [];
    expectAlerts('ReeveJobFailed', series, { by: 'job_name, node', at: '70m', labels });
  });

  it.each([
    ['1+0x40', ['node="web1"']],
    ['0+0x20 1+0x20', []],
  ])('evaluates ReeveJobLeftDrained for %s to %j', (values, labels) => {
    const series = [{ series: 'reeve_job_drained{node="web1"}', values }];
    expectAlerts('ReeveJobLeftDrained', series, { by: 'node', at: '40m', labels });
  });

  it.each([
    ['1+0x15', ['job_name="deploy"']],
    ['0+0x10 1+0x5', []],
  ])('evaluates ReeveJobInterrupted for %s to %j', (values, labels) => {
    const series = [{ series: 'reeve_job_interrupted_runs{job_name="deploy"}', values }];
    expectAlerts('ReeveJobInterrupted', series, { by: 'job_name', at: '15m', labels });
  });

  it.each([
    ['ReeveCheckFailing', 'reeve_check_status{instance="web1"}', '2x8'],
    ['ReeveProblem', 'reeve_problems{instance="web1",what="check"}', '1x8'],
    ['ReeveProblem', 'reeve_problems{instance="web1",what="service"}', '1x8'],
  ])('does not fire %s for %s while a job has drained the host', (alert, series, values) => {
    for (const isDrained of [true, false]) {
      const drained = { series: 'reeve_job_drained{instance="web1"}', values: `${Number(isDrained)}x8` };
      const labels = isDrained ? [] : ['instance="web1"'];
      expectAlerts(alert, [{ series, values }, drained], { by: 'instance', at: '8m', labels });
    }
  });

  it.each([
    ['1 stale', '8m', []],
    ['1 stale', '15m', ['job="reeve"']],
    ['0 stale', '8m', ['job="reeve"']],
  ])('evaluates ReeveAgentSilent for a host whose drain was %s, after %s', (values, at, labels) => {
    const series = [
      { series: 'up{job="reeve"}', values: '1 0x15' },
      { series: 'reeve_job_drained{job="reeve"}', values },
    ];
    expectAlerts('ReeveAgentSilent', series, { by: 'job', at, labels });
  });

  it.each([
    [
      'peers',
      'web1 cannot reach any other member',
      "Either this host is isolated, or all other members are down, for example after a power loss. Run 'reeve health' on web1 for details.",
    ],
    ['address', 'web1 has lost its address', "Run 'reeve health' on web1 for details."],
  ])('describes ReeveCutOff for the problem %s', (what, summary, description) => {
    const alert = {
      exp_labels: { node: 'web1', what, severity: 'critical' },
      exp_annotations: { summary, description },
    };
    expectRules({
      input_series: [{ series: `reeve_problems{node="web1",what="${what}"}`, values: '1x5' }],
      alert_rule_test: [{ alertname: 'ReeveCutOff', eval_time: '5m', exp_alerts: [alert] }],
    });
  });

  it.each([
    ['reeve_dropped_total', 'reason="event-duplicate"', 0],
    ['reeve_dropped_total', 'reason="intent-stale"', 0],
    ['reeve_dropped_total', 'reason="send-queue"', 1],
    ['reeve_problems', 'what="handler"', 1],
  ])('gives %s{%s} %d rows on the dashboard', (metric, label, rows) => {
    const query = expressions('5m').find((each) => each.includes(metric));
    expectRules({
      input_series: [{ series: `${metric}{job="reeve",${label}}`, values: '1+1x5' }],
      promql_expr_test: [
        { expr: `count(${query}) or vector(0)`, eval_time: '5m', exp_samples: [{ value: rows }] },
      ],
    });
  });

  /** Five agents in the job `a`, and three in the job `b`. Only the latter report problems. */
  function twoJobs(labels: Readonly<Record<'a' | 'b', string>>): { series: string; values: string }[] {
    const views: readonly (readonly [string, string, number | undefined, number])[] = [
      ['build_info', '', 1, 1],
      ['services', '', 1, 1],
      ['failed_member', 'member="db"', undefined, 1],
      ['service_instances', 'service="api",state="healthy"', 1, 0],
      ['service_instances', 'service="api",state="failed"', 0, 1],
      ['duty_vacant', 'duty="vip"', 0, 1],
      ['duty_failing', 'duty="vip"', 0, 1],
      ['problems', 'what="duty-lease"', 0, 1],
      ['job_interrupted_runs', 'job_name="deploy"', 0, 1],
    ];
    const agents = (['a', 'a', 'a', 'a', 'a', 'b', 'b', 'b'] as const).flatMap((job, node) =>
      views.flatMap(([name, own, fine, troubled]) => {
        const value = job === 'a' ? fine : troubled;
        const series = `reeve_${name}{${labels[job]}job="${job}",node="${node}",${own}}`;
        return value === undefined ? [] : { series, values: `${value}+0x15` };
      }),
    );
    const run = (job: 'a' | 'b', result: string, time: number) => ({
      series: `reeve_job_last_run_timestamp_seconds{${labels[job]}job="${job}",job_name="deploy",result="${result}"}`,
      values: `${time}+0x15`,
    });
    return [...agents, run('b', 'failed', 100), run('a', 'succeeded', 200)];
  }

  it.each([
    ['two clusters', 'cluster="big",', 'cluster="small",', 'cluster="small"', true],
    ['a labelled and an unlabelled cluster', 'cluster="big",', '', '', true],
    ['one cluster in two jobs', 'cluster="all",', 'cluster="all",', 'cluster="all"', false],
    ['two jobs without the label', '', '', '', false],
  ])('aggregates per cluster label with %s', (_, a, b, label, isSeparate) => {
    const series = twoJobs({ a, b });
    for (const alert of ['MemberFailed', 'ServiceDown', 'DutyVacant', 'JobFailed'])
      expectAlerts(`Reeve${alert}`, series, { by: 'cluster', at: '15m', labels: isSeparate ? [label] : [] });
    for (const alert of ['DutyFailing', 'DutyLease', 'JobInterrupted'])
      expectAlerts(`Reeve${alert}`, series, { by: 'cluster', at: '15m', labels: [label] });
  });

  it('fires an alert that names a failed member, and resolves it when the member returns', async () => {
    const alerts = ['three has failed', 'The agent on three is not responding'];
    await until(async () => (await firing()).length === 0, { limitMs: 30_000, context: log, failFast: true });
    await kill(running.get('three'));
    await expect.poll(firing, { timeout: 30_000 }).toEqual(expect.arrayContaining(alerts));
    startAgent('three');
    await until(async () => (await firing()).length === 0, { limitMs: 40_000, context: log, failFast: true });
  });
});
