import { expect, it } from 'vitest';
import { EventBus } from '../../../src/events/bus.ts';
import { ApplicationEvents, MAX_READ_NAMES } from '../../../src/runtime/application-events.ts';
import { user } from '../events/samples.ts';

function application(name: string, held = []) {
  const bus = new EventBus();
  const reader = bus.subscribe({ capacity: 1, filter: [{ type: 'user', name }] });
  const events = new ApplicationEvents(bus, () => held);
  return { reader, events, result: (...event) => events.outcomeOf(...event).result };
}

it('has no handler only for the events that no subscription takes', () => {
  const { result } = application('deploy');
  expect([result('deploy', 1), result('flush', 1)]).toEqual(['unknown', 'no handler']);
});

it('counts a subscription without a filter as a reader of every event', () => {
  const bus = new EventBus();
  bus.subscribe({ capacity: 1 });
  expect(new ApplicationEvents(bus, () => []).outcomeOf('deploy', 1).result).toBe('unknown');
});

it('gives no final answer while it holds the event for coalescing', () => {
  const held = [user('flush', 1)];
  const { events } = application('deploy', held);
  expect(events.outcomeOf('flush', 1)).toMatchObject({ result: 'unknown', final: false });
  held.pop();
  expect(events.outcomeOf('flush', 1)).toMatchObject({ result: 'no handler', final: true });
});

it('remembers an event that was read by a subscription that has ended', async () => {
  const { reader, events, result } = application('deploy');
  events.publish(user('deploy', 1));
  await reader.return();
  events.publish(user('deploy', 2));
  expect([result('deploy', 1), result('deploy', 2)]).toEqual(['unknown', 'no handler']);
});

it('does not claim that nothing ran after it has forgotten a name', async () => {
  const { reader, events, result } = application('');
  for (let time = 0; time <= MAX_READ_NAMES; time += 1) events.publish(user(`e${time}`, time));
  await reader.return();
  expect([result('e0', 0), result('e0', MAX_READ_NAMES + 1)]).toEqual(['unknown', 'no handler']);
});

it("gives a reader its own copy of the node's payload", async () => {
  const { reader, events } = application('deploy');
  const payload = Buffer.from('v1');
  events.publish(user('deploy', 1, { payload }));
  (await reader.next()).value.payload.fill(0);
  expect(payload.toString()).toBe('v1');
});
