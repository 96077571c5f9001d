import { expect, it } from 'vitest';
import { defaultHours, rangeLabelOf } from '../../../../src/servers/ui/model/time-range.ts';

it.each([
  [0, '5 min'],
  [6, '1 h'],
  [61, '6 h'],
  [100_000, '6 h'],
])('shows a history of %d minutes in a range of %s by default', (minutes, label) => {
  expect(rangeLabelOf(defaultHours(minutes * 60_000))).toBe(label);
});
