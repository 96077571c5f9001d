import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { handlerEnvironment } from '../../../../src/handlers/input/environment.ts';
import { MAX_FAILURE_AGE_MS } from '../../../../src/handlers/member-events/ledger/marks.ts';
import { LostList } from '../../../../src/handlers/user-events/lost-list.ts';
import { OutcomePoller, SILENT } from '../../../../src/handlers/user-events/results/poll.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { until } from '../../../support/until.ts';
import { member, user } from '../../events/samples.ts';
import { startAgent } from '../lone-agent.ts';

const deploy = (run: string, more = {}) => ({
  handlers: { deploy: { run, events: ['user:deploy'], ...more } },
});

describe('event -wait', () => {
  it.each([
    ['a success', deploy('grep -x v42'), 0, /web1 +succeeded .*handler 'deploy'\n1 succeeded\n/],
    ['no handler', {}, 1, /web1 +no handler/],
    [
      'the worse of two handlers',
      { ...deploy('exit 3'), event_handlers: ['true'] },
      1,
      /failed +handler 'deploy': exit status 3;/,
    ],
    ['an unfiltered handler', { event_handlers: ['true'] }, 0, /on 1 member, only unfiltered handlers/],
    ['a process without acknowledge', deploy('cat', { kind: 'persistent' }), 2, /unknown .*acknowledge/],
  ])('reports %s', async (_, config, code, text) => {
    const { reeve } = await startAgent(config);
    expect(await reeve('event -wait deploy v42')).toMatchObject({
      code,
      stdout: expect.stringMatching(text),
    });
  });

  it('counts only the last attempt of a retry, but both runs of two filters', async () => {
    const failsOnce = () => `! mkdir ${folderOfTest()}/tried`;
    const { reeve } = await startAgent({
      ...deploy(failsOnce(), { retry: { attempts: 2, backoff: '10ms' } }),
      event_handlers: [`user,user:deploy=${failsOnce()}`],
    });
    const [{ handlers }] = JSON.parse((await reeve('event -wait -json deploy')).stdout).members;
    expect(handlers).toMatchObject([{ result: 'failed' }, { name: 'deploy', result: 'succeeded' }]);
  });

  it('is refused while the agent has not reached its join addresses', async () => {
    const { reeve } = await startAgent({ ...deploy('cat'), retry_join: ['127.0.0.1:1'] });
    expect(await reeve('event -wait deploy')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('nothing was sent'),
    });
  });

  it('reveals neither the command line nor the output', async () => {
    const { reeve } = await startAgent({
      event_handlers: ['user=/secret/deploy.sh secret', 'module=/secret/m.mjs'],
    });
    const { code, stdout } = await reeve('event -wait -json deploy');
    expect([code, stdout]).toEqual([1, expect.not.stringContaining('secret')]);
  });

  it('reports a run at the timeout, and an event that a full queue drops', async () => {
    const { reeve } = await startAgent(deploy('sleep 60', { queue: { limit: 1, overflow: 'drop-newest' } }));
    expect(await reeve('event -wait -timeout=1500ms deploy')).toMatchObject({
      code: 2,
      stdout: expect.stringContaining('1 running'),
    });
    await reeve('event -coalesce=false deploy');
    expect((await reeve('event -wait deploy')).stdout).toMatch(/dropped .*queue was full/);
    expect((await reeve('health')).stdout).toContain("dropped the user event 'deploy'");
    expect((await reeve('handlers rerun deploy')).stderr).toContain('could undo');
  });
});

describe('event -results', () => {
  it('shows the newest event, the newest with a payload, or the one with an ID, and sends nothing', async () => {
    const { reeve } = await startAgent(deploy('grep -qx good'));
    const { id } = JSON.parse((await reeve('event -wait -json deploy bad')).stdout);
    await reeve('event deploy good');
    expect(await reeve('event -results deploy')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Results of .*'good', received \S+ ago.*\nweb1 +succeeded/),
    });
    for (const words of ['deploy bad', `-id=${id}`, `-id=${id} deploy`]) {
      const { code, stdout } = await reeve(`event -results -json ${words}`);
      expect([code, JSON.parse(stdout)]).toMatchObject([1, { id, members: [{ result: 'failed' }] }]);
    }
    for (const words of ['deplyo', 'deploy other', `-id=${id} deploy good`, `-id=${id}0`])
      expect(await reeve(`event -results ${words}`)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('no such event'),
      });
    expect((await reeve('handlers log deploy')).stdout.match(/user-event/g)).toHaveLength(2);
  });

  it('does not show an earlier event while the newest one is held for coalescing', async () => {
    const { reeve } = await startAgent({ ...deploy('cat'), event_hold: '1s' });
    await reeve('event -wait deploy v1');
    await reeve('event deploy v2');
    expect((await reeve('event -results deploy')).stdout).toContain("'v2'");
  });
});

it("explains the failure of a handler whose 'run' names a Python script without #!", async () => {
  const script = join(folderOfTest(), 'deploy.py');
  writeFileSync(script, 'print("deployed")\n', { mode: 0o755 });
  const { reeve } = await startAgent(deploy(script));
  await reeve('event -wait deploy');
  expect((await reeve('handlers log deploy')).stdout).toContain('does not start with #!');
});

describe('a lost user event', () => {
  it('stays reported through other events and an edit, until its name succeeds', async () => {
    const { reeve, configure } = await startAgent({ event_handlers: ['user=grep ok'] });
    for (const event of ['deploy bad', 'migrate bad', 'flush ok']) await reeve(`event -wait ${event}`);
    configure({ event_handlers: ['user=cat'] });
    await reeve('reload');
    expect((await reeve('health')).stdout).toContain("'reeve handlers rerun cat -lost=deploy'");
    await reeve('handlers rerun cat -lost=deploy');
    expect((await reeve('health')).stdout).toMatch(
      /^WARNING: handler 'cat' failed on the user event 'migrate'\n/,
    );
    await reeve('event -wait migrate');
    expect((await reeve('health')).stdout).not.toContain('handler');
  });

  it('is saved while it is queued, and the newest one is rerun after the next start', async () => {
    const folder = folderOfTest();
    const file = join(folder, 'all-lost-events.jsonl');
    const config = { ...deploy(`[ -e ${folder}/go ] || sleep 60; cat`), state_dir: folder };
    const first = await startAgent(config);
    for (const version of ['v41', 'v42']) await first.reeve(`event -coalesce=false deploy ${version}`);
    await until(() => existsSync(file) && readFileSync(file, 'utf8').includes('v42'));
    await first.stop();
    writeFileSync(join(folder, 'go'), '');
    const { reeve } = await startAgent(config);
    expect((await reeve('health')).stdout).toContain("'reeve handlers rerun deploy'");
    expect((await reeve('handlers rerun deploy')).stdout).toContain('v42');
    await reeve('handlers dismiss deploy');
    await until(() => !readFileSync(file, 'utf8').includes('v4'));
  });

  it('is not restored at a start if its retry failed after a newer event had succeeded', async () => {
    const folder = folderOfTest();
    const script = `grep -q v42 && exit; until [ -e ${folder}/go ]; do sleep 0.05; done; exit 1`;
    const retry = { attempts: 2, backoff: '10ms' };
    const config = { ...deploy(script, { concurrency: 2, retry }), state_dir: folder };
    const first = await startAgent(config);
    const older = first.reeve('event -wait deploy v41');
    await expect.poll(async () => (await first.reeve('handlers log deploy')).stdout).toContain('running');
    expect(await first.reeve('event -wait deploy v42')).toMatchObject({ code: 0 });
    writeFileSync(join(folder, 'go'), '');
    expect(await older).toMatchObject({ code: 1 });
    await first.stop();
    const { reeve } = await startAgent(config);
    expect((await reeve('health')).stdout).not.toContain('rerun');
  });

  it('is dismissed by name for all handlers, also after a start, until it fails again', async () => {
    const config = { ...deploy('false'), event_handlers: ['user=false'], state_dir: folderOfTest() };
    const first = await startAgent(config);
    for (const event of ['migrate', 'deploy']) await first.reeve(`event -wait ${event}`);
    expect((await first.reeve('health')).stdout).toContain("'reeve handlers dismiss deploy'");
    expect((await first.reeve('handlers dismiss deploy')).stdout).toContain("for 'false'");
    expect(await first.reeve('handlers dismiss deploy')).toMatchObject({ code: 0, stderr: '' });
    await first.stop();
    const { reeve } = await startAgent(config);
    const warned = async () => (await reeve('health')).stdout.match(/(?<=handlers dismiss )\w+/g);
    expect(await warned()).toEqual(['migrate']);
    await reeve('event -wait deploy');
    expect(await warned()).toEqual(['migrate', 'deploy', 'deploy']);
  });

  it('is dismissed together with a failed rerun', async () => {
    const config = { ...deploy('false'), state_dir: folderOfTest() };
    const first = await startAgent(config);
    for (const line of ['event -wait deploy', 'handlers rerun deploy', 'handlers dismiss deploy'])
      await first.reeve(line);
    await first.stop();
    const { reeve } = await startAgent(config);
    expect((await reeve('health')).stdout).not.toContain('handler');
    await reeve('handlers rerun deploy');
    expect((await reeve('health')).stdout).toContain("'reeve handlers dismiss deploy'");
    await reeve('handlers dismiss -- deploy');
    expect((await reeve('health')).stdout).not.toContain('handler');
  });

  it('is rerun newest first, and is not ended by a test or by commands for another name', async () => {
    const { reeve } = await startAgent({
      handlers: { h: { run: 'echo $SERF_USER_EVENT; grep -q ok', events: ['user'] } },
    });
    for (const event of ['older', 'newer', 'fine ok']) await reeve(`event -wait ${event}`);
    expect(
      await reeve('handlers test h -run -event {"event":"user","name":"newer","ltime":99,"payload":"ok"}'),
    ).toMatchObject({ code: 0 });
    expect(await reeve('handlers rerun h -lost=fine')).toMatchObject({ code: 1, stdout: '' });
    expect((await reeve('handlers rerun h')).stdout).toContain('newer');
    expect(JSON.parse((await reeve('handlers dismiss fine -json')).stdout)).toEqual({ handlers: [] });
    expect((await reeve('handlers rerun h -id=1')).stdout).toContain('older');
  });

  it('is saved while it is held for coalescing', async () => {
    const folder = folderOfTest();
    const { reeve } = await startAgent({ ...deploy('cat'), state_dir: folder, event_hold: '1s' });
    const file = join(folder, 'all-lost-events.jsonl');
    const saved = () => (existsSync(file) ? readFileSync(file, 'utf8') : '');
    await reeve('event -coalesce deploy v1');
    await until(() => saved().includes('v1'));
    await until(() => saved().includes('ended'));
  });
});

describe('the lost event of an entry of event_handlers', () => {
  const entryList = () => new LostList('entry', () => {});
  const loss = (event) => ({ event, cause: 'failed', at: 0, isOvertaken: false }) as const;

  it('ends after a day, but not by the success of an older or a simultaneous event', () => {
    const list = entryList();
    list.add(loss(user('deploy', 5)));
    list.succeeded(user('deploy', 4), false);
    list.succeeded(user('deploy', 5, { payload: Buffer.from('other') }), false);
    const counts = [MAX_FAILURE_AGE_MS - 1, MAX_FAILURE_AGE_MS].map((now) => {
      list.expire(now);
      return list.losses.length;
    });
    expect(counts).toEqual([1, 0]);
  });

  it('is not recorded after a newer event has succeeded', () => {
    const list = entryList();
    list.succeeded(user('deploy', 5), false);
    list.add(loss(user('deploy', 4)));
    expect(list.losses).toEqual([]);
  });

  it('is recorded again after the event clock has gone back', () => {
    const list = entryList();
    list.succeeded(user('deploy', 500), false);
    list.arrived(user('deploy', 3));
    list.add(loss(user('deploy', 3)));
    expect(list.losses).toHaveLength(1);
  });
});

it('warns at a reload about identical entries', async () => {
  const { reeve, configure } = await startAgent({});
  configure({ event_handlers: ['user=cat', 'query=cat', 'user=cat'] });
  expect((await reeve('reload')).stderr.match(/'.*' is listed 2 times/g)).toEqual([
    "'user=cat' is listed 2 times",
  ]);
});

it('sets REEVE_EVENT_REPLAYED only for a replayed event', () => {
  const source = { inherited: { REEVE_EVENT_REPLAYED: '1' }, self: { name: 'a', tags: new Map() } };
  const flags = [{ replayed: true }, {}].map(
    (more) => handlerEnvironment(user('a', 1, more), source)['REEVE_EVENT_REPLAYED'],
  );
  expect(flags).toEqual(['1', undefined]);
});

it('does not count the outcome of an identical earlier event', async () => {
  const outcome = { result: 'succeeded', final: true, handlers: [] };
  const poller = new OutcomePoller({
    clock: SYSTEM_CLOCK,
    cluster: { directory: { member } },
    topics: { requests: () => ({ ask: async () => ({ uptimeMs: 1e9, ageMs: 60_000, outcome }) }) },
  });
  const results = new Map([['web1', SILENT]]);
  await poller.follow('web1', { sentAt: SYSTEM_CLOCK.now(), signal: AbortSignal.any([]), results });
  expect(results.get('web1')).toMatchObject({ result: 'unknown', final: true });
});
