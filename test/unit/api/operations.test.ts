import { expect, it } from 'vitest';
import { MAINT_REQUEST } from '../../../src/api/maintenance.ts';
import { OPERATION_LIST } from '../../../src/api/operations.ts';
import { parse } from '../../../src/api/schema.ts';

it('redacts every HTTP reply that RPC does not give to readers', () => {
  const restricted = OPERATION_LIST.filter(([, { http, access = 'read' }]) => http && access !== 'read');
  expect(restricted.map(([name, { http }]) => [name, http?.redaction !== undefined])).toEqual([
    ['checks', true],
    ['renderers', true],
    ['handlers', true],
  ]);
});

it('has a request field for every parameter in the path of an HTTP endpoint', () => {
  for (const [, { http, request }] of OPERATION_LIST) {
    if (http === undefined) continue;
    expect(Object.keys(request.entries)).toEqual(
      expect.arrayContaining(http.path.match(/(?<=\{)\w+/g) ?? []),
    );
  }
});

it('gives event waits the access of an event, and keeps the control of handlers from unprivileged clients', () => {
  const levels = (names: RegExp) =>
    new Set(OPERATION_LIST.flatMap(([name, { access }]) => (names.test(name) ? access : [])));
  expect([/^event-(?!names)/, /^(handler-|restart)/].map(levels)).toEqual([
    new Set(['use']),
    new Set(['never']),
  ]);
});

const REQUEST = { on: true, reason: 'disk', by: 'anna', forMs: 1.5 };

it('ignores the fields that a newer member adds to a maintenance query', () => {
  expect(parse(MAINT_REQUEST, { ...REQUEST, ticket: 7 })).toEqual(REQUEST);
});

it.each(
  [undefined, null, 'on', [], {}, { ...REQUEST, on: 1 }, { ...REQUEST, forMs: -1 }].map((value) => [value]),
)('rejects %j as a maintenance query', (value) => {
  expect(parse(MAINT_REQUEST, value)).toBeUndefined();
});
