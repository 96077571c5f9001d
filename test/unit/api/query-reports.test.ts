import { expect, it } from 'vitest';
import { decodeReport, encodeReport } from '../../../src/api/query-reports.ts';

it('takes the result from its field, whatever the reasons say', () => {
  const report = { result: 'failed', reason: 'no handler matches\nsecond' } as const;
  expect(decodeReport(encodeReport(report))).toEqual(report);
});

it.each([
  ['=a later result\nwhy', 'incomplete'],
  ['', undefined],
])('reads the reply %j of another release as %s', (reply, result) => {
  expect(decodeReport(reply)?.result).toBe(result);
});
