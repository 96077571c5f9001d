import { expect, it } from 'vitest';
import { dispatchEvents } from '../../../../src/agent/features/dispatch.ts';
import { textOfBytes } from '../../../../src/base/bytes.ts';
import type { Feature } from '../../../../src/feature-api/feature.ts';
import { settled } from '../fakes.ts';

const query = (name: string) => ({ type: 'query', name, id: 7, sourceNode: 'web1', payload: null });

/** Dispatches the events to two features, and returns what happened. */
async function dispatch(events: readonly object[], respond?: () => void): Promise<string[]> {
  const seen: string[] = [];
  const record = (id: number, payload: Uint8Array) => seen.push(`answer ${id} ${textOfBytes(payload)}`);
  const host = {
    cluster: { subscribe: () => events, respond: respond ?? record },
    log: { note: () => undefined, write: (_level: string, _source: string, text: string) => seen.push(text) },
    history: { event: () => undefined },
  };
  const features: Feature[] = [
    { operations: {}, onEvent: ({ type }) => seen.push(type), onMembersChanged: () => seen.push('changed') },
    { operations: {}, queries: { 'reeve:test': async () => ({ ok: true }) } },
  ];
  await dispatchEvents(host as never, features);
  await settled();
  return seen;
}

it('answers the query of a feature and hides it from the other features', async () => {
  expect(await dispatch([query('reeve:test')])).toEqual(['answer 7 {"ok":true}']);
});

it('passes on other queries, even one that is named like an object property', async () => {
  expect(await dispatch([query('constructor')])).toEqual(['query']);
});

it('reports a membership change after the event itself', async () => {
  expect(await dispatch([{ type: 'member-join', members: [] }])).toEqual(['member-join', 'changed']);
});

it('logs an answer that cannot be sent', async () => {
  const refuse = (): never => {
    throw new Error('too late');
  };
  expect(await dispatch([query('reeve:test')], refuse)).toEqual([
    'Cannot respond to the query from web1: too late',
  ]);
});
