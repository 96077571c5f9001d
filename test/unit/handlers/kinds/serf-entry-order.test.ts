import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { parseSerfEntry } from '../../../../src/handlers/config/serf-entry.ts';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { workJson, workOfJson } from '../../../../src/handlers/restart/carried-work.ts';
import { processKey } from '../../../../src/system/programs/lineage.ts';
import { plainOutcome } from '../../../../src/system/scripts/outcome.ts';
import { member, query, user } from '../../events/samples.ts';
import { namedHandler, namedRunner, realRunner } from '../harness.ts';

/** Starts entries whose runs last until the test ends them. A run is formatted as `SCRIPT EVENT`. */
function entries(texts: string[], options = {}, named = []) {
  const active = new Map<string, () => void>();
  const runProgram = async ({ command }, _parts, { about }) => {
    const event = about.get('SERF_USER_EVENT') ?? about.get('SERF_EVENT');
    const run = `${command.at(-1)} ${event}`;
    const done = new Promise((resolve) =>
      active.set(run, () => active.delete(run) && resolve(plainOutcome(true, ''))),
    );
    return { done, pid: process.pid, stop: active.get(run) };
  };
  const handlers = texts.map(parseSerfEntry);
  const { runner } = namedRunner(named, { serfEntries: handlers, isSerial: true, runProgram, ...options });
  const running = () => setImmediate().then(() => [...active.keys()].join(' & '));
  /** Ends the active runs until there are none, and returns those of each step. */
  const drain = async () => {
    const steps = [];
    for (let runs = await running(); runs !== ''; runs = await running()) {
      steps.push(runs);
      for (const end of [...active.values()]) end();
    }
    return steps;
  };
  const send = (names: string) => {
    for (const name of names) deliver(runner, user(name, 1));
  };
  const reload = (next: string[], isSerial: boolean) =>
    runner.replace(next.map(parseSerfEntry), [], isSerial);
  return { runner, running, drain, send, reload, active };
}

const joined = { type: 'member-join', members: [member('web1')] } as const;
const failed = { type: 'member-failed', members: [member('web1', { status: 'failed' })] } as const;

it('runs all kinds of event in order of arrival, and then of configuration', async () => {
  const { runner, drain } = entries(['member-failed,user,user:x=a', 'member-join,query=b', 'c']);
  for (const event of [joined, failed, query('q'), user('x', 1)]) deliver(runner, event);
  expect((await drain()).join()).toBe(
    'b member-join,c member-join,a member-failed,c member-failed,b query,c query,a x,a x,c x',
  );
});

it('runs the entries concurrently by default', async () => {
  const { send, drain } = entries(['a', 'b'], { isSerial: undefined });
  send('xy');
  expect(await drain()).toEqual(['a x & b x', 'a y & b y']);
});

it('applies a reload of the mode to the queued events', async () => {
  const { send, reload, running, drain, active } = entries(['a', 'b']);
  send('xy');
  expect(await running()).toBe('a x');
  reload(['a', 'b'], false);
  expect(await running()).toBe('a x & b x');
  reload(['a', 'b'], true);
  active.get('a x')();
  expect(await drain()).toEqual(['b x', 'a y', 'b y']);
});

it('waits for the active run of a removed entry, but not for the queues of removed entries', async () => {
  const { send, reload, running, drain } = entries(['a', 'b', 'c']);
  send('xy');
  await running();
  reload(['c'], true);
  expect(await drain()).toEqual(['a x', 'c x', 'c y']);
});

it('limits each queue separately, and shows an entry that waits', async () => {
  const { runner, send, running, drain } = entries(['user:x=a', 'user:y,user:z=b'], {
    limits: { queueLength: 1 },
  });
  send('x');
  await running();
  send('yxz');
  expect(runner.handlers[1].status).toMatchObject({ state: 'waiting', queued: 1, dropped: 1 });
  expect(await drain()).toEqual(['a x', 'a x', 'b z']);
});

it('finishes the waiting entries at a stop, and reports their events as lost at an abort', async () => {
  const [stopped, aborted] = [entries(['a', 'b']), entries(['a', 'b'])];
  for (const { send } of [stopped, aborted]) send('x');
  const runs = stopped.runner.stop().then(() => stopped.runner.handlers[1].status.runs);
  await stopped.drain();
  expect(await runs).toBe(1);
  await aborted.runner.abort();
  expect(aborted.runner.userEvents.losses.report(aborted.runner.handlers[1]).newest).toMatchObject([
    { cause: 'dropped' },
  ]);
});

it('answers a query behind parked jobs, and passes their order to the next process', async () => {
  const { runner, send, running, drain } = entries(['user=a', 'b']);
  send('xy');
  await running();
  runner.setRestarting(true);
  deliver(runner, query('q'));
  expect(await drain()).toEqual(['a x', 'b query']);
  await runner.stop();
  const carried = workOfJson(JSON.parse(JSON.stringify(workJson(runner.memberEvents.handOver()))));
  expect(await entries(['user=a', 'b'], { carried }).drain()).toEqual(['b x', 'a y', 'b y']);
});

it('keeps the order if a restart is cancelled', async () => {
  const { runner, send, drain } = entries(['user:y=a', 'b']);
  deliver(runner, query('q'));
  send('xy');
  runner.setRestarting(true);
  runner.setRestarting(false);
  expect(await drain()).toEqual(['b query', 'b x', 'a y', 'b y']);
});

it.each([
  [
    'a named handler for an entry that has not started',
    'join',
    'failed',
    'x',
    'slow x & named member-failed',
  ],
  ['an entry for a named handler', 'failed', 'join', '', 'named member-join & entry member-failed'],
])('does not hold %s', async (_, own, other, events, expected) => {
  const named = namedHandler('named', { run: 'named', filters: [{ type: `member-${other}` }] });
  const { runner, send, running } = entries(['user=slow', `member-${own}=entry`], {}, [named]);
  send(events);
  await running();
  for (const event of [joined, failed]) deliver(runner, event);
  expect(await running()).toBe(expected);
});

it('makes a named removal script wait for an active join entry', async () => {
  const named = namedHandler('named', { run: 'named', filters: [{ type: 'member-failed' }] });
  const { runner, running, drain } = entries(['member-join=entry'], {}, [named]);
  deliver(runner, joined);
  await running();
  deliver(runner, failed);
  expect(await drain()).toEqual(['entry member-join', 'named member-failed']);
});

it.each([
  ['a stop', (handler) => handler.clear(), 0],
  ['a restart', (handler) => handler.setRestarting(true), 1],
])('ends the wait for a turn at %s, without starting the run', async (_, interrupt, queued) => {
  const { runner, running } = entries(['member-join=add', 'member-failed=remove'], { isSerial: false });
  const [, remove] = runner.handlers;
  deliver(runner, joined);
  deliver(runner, { ...failed, members: [member('web2', { status: 'failed' })] });
  await running();
  expect(remove.status).toMatchObject({ state: 'waiting', queued: 1 });
  interrupt(remove);
  expect(await Promise.race([remove.finish(), setImmediate('still waiting')])).toBeUndefined();
  expect([await running(), remove.status.queued]).toEqual(['add member-join', queued]);
});

it.each([true, false])('knows which handlers a calling entry blocks (serial: %s)', async (isSerial) => {
  const { runner, send, running } = entries(['a', 'b'], { isSerial }, [
    namedHandler('named', { run: 'named' }),
  ]);
  send('x');
  await running();
  expect(runner.handlers.map(runner.callingRun([processKey(process.pid)]).blocks)).toEqual([
    true,
    isSerial,
    false,
  ]);
});

it('keeps the position of a module that must first catch up', async () => {
  const { runner, expand, folder, file } = realRunner([]);
  const write = (version: string) =>
    writeFileSync(
      join(folder, 'm.mjs'),
      `import { appendFileSync } from 'node:fs';
       export const handle = ({ type }) => appendFileSync(${JSON.stringify(join(folder, 'out'))}, '${version} ' + type + ',');`,
    );
  write('old');
  runner.replace(expand(['module=DIR/m.mjs', 'user=printf script >>DIR/out']), [], true);
  deliver(runner, joined);
  await runner.handlers[0].finish();
  write('edited');
  deliver(runner, user('x', 1));
  await runner.stop();
  expect(file('out')).toBe('old member-join,edited member-join,edited user,script');
});
