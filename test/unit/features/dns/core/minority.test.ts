import { expect, it } from 'vitest';
import { Minority } from '../../../../../src/features/dns/core/minority.ts';
import { instance } from '../../../../support/dns.ts';

it('never selects an unreachable primary, which the majority may have replaced', () => {
  const primary = instance('db', 'db1', '10.0.0.1', { fallback: false });
  const replica = instance('db', 'db2', '10.0.0.2');
  expect(new Minority().lastHealthy([primary, replica])).toEqual([replica]);
});
