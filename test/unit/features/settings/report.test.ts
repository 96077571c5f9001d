import { expect, it } from 'vitest';
import { stoppedWarnings } from '../../../../src/features/settings/report.ts';

it('counts the stopped members that the warning does not name', () => {
  const stopped = Array.from({ length: 12 }, (_, at) => ({ name: `web${at}`, status: 'left' }));
  expect(stoppedWarnings(stopped)).toEqual([expect.stringMatching(/web9 and 2 other members$/)]);
});
