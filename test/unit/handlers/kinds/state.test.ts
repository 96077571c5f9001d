import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { StateInput } from '../../../../src/api/state-input.ts';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { until } from '../../../support/until.ts';
import { member } from '../../events/samples.ts';
import { namedHandler, namedRunner } from '../harness.ts';

const kind = 'state' as const;
const joined = { type: 'member-join', members: [member('x')] } as const;

const inputs = (text: string): StateInput[] =>
  text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as StateInput);

const names = (members: StateInput['members']) => members.map(({ name }) => name);

describe('a state handler', () => {
  test('receives the full view at startup, and also the differences after each change', async () => {
    const { runner, context, file } = namedRunner([namedHandler('h', { kind, run: 'cat >> DIR/out' })]);
    context.table = [member('b', { tags: new Map([['role', 'web']]) }), member('a')];
    await until('the start', () => inputs(file('out')).length === 1, { failFast: true });
    context.table = [member('c'), member('a', { port: 1 })];
    deliver(runner, joined);
    await until('the change', () => inputs(file('out')).length === 2, { failFast: true });
    const [first, second] = inputs(file('out'));
    expect(first).toEqual({
      reason: 'start',
      self: { name: 'node-a', tags: { role: 'web' } },
      members: [
        { name: 'a', addr: '10.0.0.1', port: 7946, status: 'alive', tags: {} },
        { name: 'b', addr: '10.0.0.1', port: 7946, status: 'alive', tags: { role: 'web' } },
      ],
      added: expect.any(Array),
      removed: [],
      changed: [],
      settings: {},
      generation: 1,
    });
    expect(second).toMatchObject({ reason: 'change', generation: 2 });
    expect(names(second?.members ?? [])).toEqual(['a', 'c']);
    expect(names(second?.added ?? [])).toEqual(['c']);
    expect(names(second?.removed ?? [])).toEqual(['b']);
    expect(names(second?.changed ?? [])).toEqual(['a']);
  });

  test('is skipped if the view is unchanged since the last run, and runs again if its configuration changes', async () => {
    const spec = namedHandler('h', { kind, run: 'cat >> DIR/out' });
    const { runner, context, expand, file } = namedRunner([spec]);
    context.table = [member('a')];
    await until('the start', () => inputs(file('out')).length === 1, { failFast: true });
    await until('its end', () => runner.handlers[0]?.status.runs === 1);
    deliver(runner, joined);
    runner.replace([], [expand(spec)]);
    await until('the reload', () => (runner.handlers[0]?.status.figures['skipped'] ?? 0) > 0);
    expect(inputs(file('out'))).toHaveLength(1);
    runner.replace([], [expand(namedHandler('h', { kind, run: 'cat >> DIR/out; true' }))]);
    await until('the new settings', () => inputs(file('out')).length === 2, { failFast: true });
    expect(inputs(file('out'))[1]?.reason).toBe('reload');
  });

  test('that fails is run again until it succeeds', async () => {
    const run = 'cat >> DIR/out; [ -e DIR/ok ] || { touch DIR/ok; exit 1; }';
    const { runner, context, file } = namedRunner([namedHandler('h', { kind, run })]);
    context.table = [member('a')];
    await until('the second try', () => runner.history.last('h')?.state === 'ok');
    expect(inputs(file('out')).map(({ reason }) => reason)).toEqual(['start', 'retry']);
    expect(runner.history.of('h').map(({ attempt }) => attempt)).toEqual([2, 1]);
  });

  test('holds and reports a view that has become empty until it is approved', async () => {
    const { runner, context, file } = namedRunner([namedHandler('h', { kind, run: 'cat >> DIR/out' })]);
    context.table = [member('a')];
    await until('the start', () => runner.handlers[0]?.status.runs === 1);
    context.table = [];
    deliver(runner, joined);
    await until('the hold', () => runner.handlers[0]?.status.state === 'held');
    expect(inputs(file('out'))).toHaveLength(1);
    expect(context.lines).toContain(
      "[WARN] Handler 'h' is held back and still lists a (allow_empty: an empty view would replace a non-empty view); to override the hold and run the handler once, use 'reeve handlers approve h'",
    );
    expect(runner.handlers[0]?.approve?.()).toBe(true);
    await until('the approved run', () => inputs(file('out')).length === 2, { failFast: true });
    expect(inputs(file('out'))[1]).toMatchObject({ reason: 'approve', members: [] });
    expect(runner.handlers[0]?.approve?.()).toBe(false);
  });

  test('runs on request even if nothing changed, and with the kept members during a hold', async () => {
    const { runner, context, file } = namedRunner([namedHandler('h', { kind, run: 'cat >> DIR/out' })]);
    context.table = [member('a')];
    await until('the start', () => runner.handlers[0]?.status.runs === 1);
    expect(await runner.handlers[0]?.again(undefined, 'rerun')).toMatchObject({ ok: true });
    expect(inputs(file('out'))).toHaveLength(2);
    context.table = [];
    deliver(runner, joined);
    await until('the hold', () => runner.handlers[0]?.status.state === 'held');
    expect(await runner.handlers[0]?.again(undefined, 'rerun')).toMatchObject({ ok: true });
    expect(inputs(file('out'))[2]).toMatchObject({ members: [{ name: 'a' }], removed: [] });
  });

  test('does not leave callers waiting if a hold starts during the previous run', async () => {
    const run = 'echo x >> DIR/out; until [ -e DIR/go ]; do sleep 0.01; done';
    const { runner, context, folder, file } = namedRunner([namedHandler('h', { kind, run })]);
    context.table = [member('a')];
    await until('the start', () => file('out') === 'x\n');
    context.table = [];
    const again = runner.handlers[0]?.again(undefined, 'rerun');
    writeFileSync(join(folder, 'go'), '');
    expect(await again).toMatchObject({ ok: true });
    expect(runner.handlers[0]?.status.state).toBe('held');
  });
});
