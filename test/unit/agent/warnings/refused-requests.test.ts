import { expect, it, vi } from 'vitest';
import { refusedRequestsFeature } from '../../../../src/agent/warnings/refused-requests.ts';

const MINUTE_MS = 60_000;
const REQUEST = { kind: 'event', name: 'deploy', sender: 'user 1000', howToAllow: 'set rpc_others=use' };

function started() {
  const time = { now: 0 };
  const note = vi.fn();
  const feature = refusedRequestsFeature({ clock: { now: () => time.now }, log: { note } });
  feature.record(REQUEST);
  return { time, note, feature };
}

it('logs each refusal, and warns until an hour after the last one', () => {
  const { time, note, feature } = started();
  time.now = 50 * MINUTE_MS;
  feature.record(REQUEST);
  expect(note).toHaveBeenCalledTimes(2);
  time.now = 109 * MINUTE_MS;
  expect(feature.problems()).toMatchObject([{ text: expect.stringMatching(/2 requests.*user 1000/) }]);
  time.now = 110 * MINUTE_MS;
  expect(feature.problems()).toEqual([]);
});

it('ends the warning at a reload', () => {
  const { feature } = started();
  feature.reload();
  expect(feature.problems()).toEqual([]);
});
