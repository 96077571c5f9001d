import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { deliver } from '../../../../../src/handlers/dispatch.ts';
import {
  HANDLED_AFTER_MS,
  UnconfirmedEvents,
} from '../../../../../src/handlers/kinds/persistent/unconfirmed.ts';
import { holdTimers } from '../../../../support/held-timers.ts';
import { until } from '../../../../support/until.ts';
import { user } from '../../../events/samples.ts';
import { namedHandler, namedRunner } from '../../harness.ts';

const WAIT = 'until [ -e DIR/go ]; do sleep 0.02; done';
const TIMEOUT_MS = 60_124;
const EVENTS = ['a', 'b'].map((key, at) => user('flush', at + 1, { payload: Buffer.from(key) }));

/** Writes the events to a process without acknowledgements. That process runs `first`, and its successors only read. */
async function written(first: string, events = EVENTS) {
  const run = `if [ -e DIR/started ]; then exec cat >/dev/null; fi; echo >DIR/started; ${first}`;
  const retry = { attempts: 0, backoffMs: 1, maxBackoffMs: 5, jitter: 0 };
  const spec = namedHandler('h', {
    kind: 'persistent',
    run,
    acknowledge: false,
    retry,
    timeoutMs: TIMEOUT_MS,
  });
  const { runner, folder, file } = namedRunner([spec]);
  const [handler] = runner.handlers;
  for (const event of events) deliver(runner, event);
  await until('the writes', () => file('started').length > 0 && handler.status.figures.delivered > 1);
  const lost = async () => {
    writeFileSync(`${folder}/go`, '');
    await until('the next process', () => handler.status.runs === 2);
    return EVENTS.filter((event) => runner.userEvents.losses.stateOf(handler, event) !== undefined);
  };
  return { runner, handler, file, lost };
}

describe('a process without acknowledgements', () => {
  test('has lost its recent events if it crashes', async () => {
    const { lost } = await written(`${WAIT}; kill -9 $$`);
    expect(await lost()).toEqual(EVENTS);
  });

  test('has lost its recent events if it stops reading', async () => {
    const timeout = holdTimers(TIMEOUT_MS);
    const flood = Array.from({ length: 200 }, (_, at) =>
      user('fill', at + 3, { payload: Buffer.alloc(8_000, 97) }),
    );
    const { lost } = await written('exec sleep 600', [...EVENTS, ...flood]);
    await timeout.expire();
    expect(await lost()).toEqual(EVENTS);
  });

  test('has lost nothing if it exits with 0', async () => {
    const { lost } = await written('head -2');
    expect(await lost()).toEqual([]);
  });

  test('may read its input before a rerun ends it, and may then exit with an error', async () => {
    const { runner, handler, file, lost } = await written(`${WAIT}; cat >DIR/got; exit 1`);
    await runner.again(handler, undefined, 'rerun');
    expect([await lost(), file('got').match(/flush/g)?.length]).toEqual([[], 2]);
  });
});

test('old events and test events do not count', () => {
  const events = new UnconfirmedEvents();
  events.add(0, { event: EVENTS[0], cause: 'event' });
  events.add(1, { event: EVENTS[1], cause: 'event' });
  events.add(1, { event: user('trial', 3), cause: 'test' });
  expect([events.take(HANDLED_AFTER_MS + 1), events.take(0)]).toEqual([[EVENTS[1]], []]);
});
