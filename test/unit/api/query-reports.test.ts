import { expect, it } from 'vitest';
import { decodeReport, encodeReport } from '../../../src/api/query-reports.ts';

it('takes the result from its field, whatever the reasons say', () => {
  const report = { result: 'failed', reason: 'no handler matches\nsecond' } as const;
  expect(decodeReport(encodeReport(report))).toEqual(report);
});

it('sends only the reasons to reeve 1.x', () => {
  expect(encodeReport({ result: 'failed', reason: 'why' }, false)).toBe('-why');
});

it.each([
  ['-no handler matches the query, and no RPC client has responded', 'no handler'],
  ['-the handler succeeded without output on stdout', 'succeeded'],
  ['-the handler failed (exit status 1)', 'incomplete'],
  ['=a later result\nwhy', 'incomplete'],
  ['', undefined],
])('reads the reply %j of another release as %s', (reply, result) => {
  expect(decodeReport(reply)?.result).toBe(result);
});
