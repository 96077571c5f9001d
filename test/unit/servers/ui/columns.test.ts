import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import { columnWidthsOf } from '../../../../src/servers/ui/model/columns.ts';
import { dutyLabelsOf } from '../../../../src/servers/ui/model/duties.ts';

const web: MemberRecord = {
  name: 'web1',
  address: '10.0.0.1',
  port: 7946,
  status: 'alive',
  tags: {},
  agent: 'reeve 0.2.0',
  self: false,
};

describe('the columns of the member list', () => {
  it.each<[string, 'name' | 'address', Partial<MemberRecord>]>([
    ['a longer name', 'name', { name: 'web1.example.com' }],
    ['a duty', 'name', { tags: { duties: 'vip', 'duty.vip': '1' } }],
    ['a maintenance reason', 'name', { tags: { maint: 'new disk' } }],
    ['a longer address', 'address', { address: '192.168.100.200' }],
  ])('grow if one member has %s', (_, column, change) => {
    expect(columnWidthsOf([web, { ...web, ...change }, web])[column]).toBeGreaterThan(
      columnWidthsOf([web])[column],
    );
  });

  it('label up to four duties, and count the rest', () => {
    expect(dutyLabelsOf([...'abcd'])).toEqual([...'abcd']);
    expect(dutyLabelsOf([...'abcde'])).toEqual([...'abc', '+2']);
  });
});
