import { describe, expect, it } from 'vitest';

import { startAgent } from './lone-agent.ts';

const DEPLOY = { run: 'cat', events: ['user:deploy'] };
const LIST = { kind: 'state', run: 'cat', members: { tags: { role: 'web' } }, wait: { min: '1ms' } };

describe('handlers log and rerun', () => {
  it('list the newest run first, and repeat the last real event or a chosen run', async () => {
    const { reeve, json, reaches } = await startAgent({ handlers: { deploy: DEPLOY } });
    for (const version of ['v1', 'v2']) await reeve(`event -coalesce=false deploy ${version}`);
    await reaches({ runs: 2 });
    const { runs } = await json('handlers log deploy');
    expect(runs).toMatchObject([{ stdout: 'v2\n' }, { stdout: 'v1\n' }]);
    await reeve('handlers test deploy -event user:deploy=trial -run');
    expect(await json('handlers rerun deploy')).toMatchObject({ ok: true, stdout: 'v2\n' });
    expect(await json(`handlers rerun deploy -id ${runs[1].id}`)).toMatchObject({ stdout: 'v1\n' });
    expect((await json('handlers log deploy -limit 1')).runs).toMatchObject([{ cause: 'rerun' }]);
  });

  it('keep the runs of a handler that a reload has removed, but do not repeat them', async () => {
    const { reeve, json, configure } = await startAgent({ handlers: { deploy: DEPLOY } });
    await reeve('handlers test deploy -event user:deploy=v1 -run');
    configure({});
    expect(await reeve('reload')).toMatchObject({ code: 0 });
    expect((await json('handlers log deploy')).runs).toMatchObject([{ stdout: 'v1\n' }]);
    expect((await reeve('handlers rerun deploy')).stderr).toContain('this agent has none');
  });

  it('start a new process if the handler is persistent', async () => {
    const stream = { ...DEPLOY, kind: 'persistent', retry: { backoff: '10ms' } };
    const { reeve, reaches } = await startAgent({ handlers: { stream } });
    await reaches({ runs: 1, running: 1 });
    expect((await reeve('handlers rerun stream')).stdout).toBe('ok: the process is started again\n');
    await reaches({ runs: 2, running: 1 });
  });
});

describe('handlers test', () => {
  it('shows the environment and the input, and runs nothing without -run', async () => {
    const { json } = await startAgent({ event_handlers: ['member-failed=cat'] });
    expect(await json('handlers test member-failed=cat -event member-failed=web1')).toMatchObject({
      verdict: 'would run once',
      environment: { SERF_EVENT: 'member-failed', SERF_SELF_NAME: 'web1' },
      stdin: 'web1\t127.0.0.1\tweb\trole=web\n',
    });
    expect(await json('handlers log member-failed=cat')).toEqual({ runs: [] });
  });

  it('warns only if the event contradicts the status of a member', async () => {
    const { reeve } = await startAgent({ event_handlers: ['cat'] });
    const warning = async (event: string) => (await reeve(`handlers test cat -event ${event} -run`)).stderr;
    expect(await warning('member-join=web1')).toBe('');
    expect(await warning('member-leave=web1')).toMatch(/live members \(web1\).*handlers sync/);
    expect(await warning('{"event":"member-join","members":[{"name":"old","addr":"10.0.0.9"}]}')).toContain(
      '(old)',
    );
  });

  it('runs nothing if the filters reject the event, even with -run', async () => {
    const { json } = await startAgent({ handlers: { deploy: DEPLOY } });
    expect(await json('handlers test deploy -event user:other -run')).toMatchObject({
      verdict: expect.stringContaining('its filters do not select'),
      executed: null,
    });
  });

  it('exits with 1 and shows the error output if the script fails', async () => {
    const { reeve } = await startAgent({
      handlers: { deploy: { ...DEPLOY, run: 'echo no space >&2; exit 3' } },
    });
    const { code, stdout } = await reeve('handlers test deploy -event user:deploy -run');
    expect([code, stdout]).toEqual([1, expect.stringMatching(/failed: .*3.*\n +stderr \| no space\n$/)]);
  });
});

it('exits with 1 and names the cause if a request is invalid for the configured handlers', async () => {
  const { reeve } = await startAgent({ handlers: { deploy: DEPLOY } });
  for (const [line, error] of [
    ['log depoly', "No handler 'depoly'; this agent has 'deploy'"],
    ['rerun deploy', 'has no recorded run'],
    ['rerun deploy -id 7', 'has no run 7'],
    ['test deploy', 'Specify an event'],
    ['test deploy -event {}', 'Not a valid event: {}'],
    ['test deploy -event member-join=db1', "No member 'db1' is known"],
    ['test deploy -event member-leave -run', 'would remove live members'],
    ['sync deploy', 'takes no member events'],
    ['approve deploy', 'there is nothing to approve'],
  ])
    expect(await reeve(`handlers ${line}`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(error),
    });
});

it('keeps the current handlers if a reload contains an invalid handler', async () => {
  const { reeve, json, configure } = await startAgent({ handlers: { deploy: DEPLOY } });
  configure({ handlers: { deploy: { run: 'true', events: ['member-jion'] } } });
  expect(await reeve('reload')).toMatchObject({ code: 1, stderr: expect.stringContaining('member-jion') });
  expect((await json('handlers')).handlers).toMatchObject([{ name: 'deploy', command: 'cat' }]);
});

it('counts a failed run, without a retry, if the answer to a query is too large', async () => {
  const load = { run: 'printf %2000s x', events: ['query'], retry: { attempts: 2 } };
  const { reeve, log, reaches } = await startAgent({ handlers: { load } });
  // The query command is not awaited, because it returns only when the agent stops.
  void reeve('query -timeout=1m load');
  await expect
    .poll(log, { interval: 5 })
    .toMatch(/Failed to respond to query .*load.*exceeds limit of 1024 bytes/);
  await reaches({ state: 'idle', failures: 1, last: { state: 'failed' } });
});

it('reports a failed join under a name that log and sync accept, until a sync succeeds', async () => {
  const { reeve, json, reaches } = await startAgent({
    event_handlers: ['member-join,member-leave=test $REEVE_EVENT_CATCH_UP'],
  });
  await reaches({ failures: 1, state: 'idle' });
  expect((await json('health')).problems).toContainEqual(
    expect.objectContaining({
      text: expect.stringMatching(/'test'.* web1/),
      next: expect.stringContaining("'reeve handlers sync test'"),
    }),
  );
  expect((await json('handlers log test')).runs).toMatchObject([{ state: 'failed' }]);
  expect(await reeve('handlers sync test')).toMatchObject({
    code: 0,
    stdout: 'ok: sent 0 removals and 1 live member\n',
  });
  expect((await reeve('health')).stdout).not.toContain('handler');
});

describe('a state handler', () => {
  it('reports a hold in health when its last member disappears, until the change is approved', async () => {
    const { reeve, json, reaches } = await startAgent({ handlers: { list: LIST } });
    await reaches({ runs: 1 });
    expect(await json('handlers test list')).toMatchObject({ would_run: false });
    await reeve('tags -delete role');
    await reaches({ state: 'held', running: 0 });
    expect((await reeve('health')).stdout).toContain("handler 'list' is held: allow_empty");
    expect(await reeve('handlers approve list')).toMatchObject({ code: 0 });
    await reaches({ last: { state: 'ok', stdout: expect.stringContaining('"members":[]') } });
    expect((await reeve('health')).stdout).not.toContain('held');
  });

  it('cannot be rerun while a guard blocks its first run', async () => {
    const { reeve, json, reaches } = await startAgent({
      handlers: { list: { ...LIST, guards: { min_members: 2 } } },
    });
    await reaches({ state: 'held' });
    expect((await json('handlers test list')).verdict).toMatch(/^is held back/);
    expect(await reeve('handlers rerun list')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("use 'reeve handlers approve list'"),
    });
  });
});

it('warns once that removals need a state directory, and names the handlers that a reload sends all joins', async () => {
  const { reeve, configure, log } = await startAgent({ event_handlers: ['member-leave=true', 'user=cat'] });
  expect(log().match(/handler 'true' gets no catch-up.*-state-dir/g)).toHaveLength(1);
  expect((await reeve('handlers')).stdout).toMatch(/handler 'true' gets no catch-up.*-state-dir/);
  configure({ event_handlers: ['member-leave=true >&2', 'member-join=cat'] });
  expect((await reeve('reload')).stdout.match(/Handler '\w+' gets a member-join/g)).toEqual([
    "Handler 'cat' gets a member-join",
  ]);
});
