import { expect, it } from 'vitest';
import { Readiness } from '../../../../../src/features/jobs/target/readiness.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';

const JOB = { name: 'deploy', signers: '/signers' };

it('warns until the job can run again', async () => {
  let problem = "'/x.sh' is not executable";
  const readiness = new Readiness(SYSTEM_CLOCK, { problemOf: async () => problem }, () => [JOB]);
  await readiness.refreshProblems();
  expect(readiness.problems()).toMatchObject([{ text: `this host cannot run job 'deploy': ${problem}` }]);
  problem = undefined;
  await readiness.refreshProblems();
  expect(readiness.problems()).toEqual([]);
});

it("checks a dry run's key only for a job with signers", async () => {
  const verify = async (_request, signature) =>
    signature === 'anna' ? { signer: 'anna' } : { refusal: 'unlisted' };
  const readiness = new Readiness(SYSTEM_CLOCK, { verify }, () => []);
  expect(await readiness.problemOf(JOB, { signature: 'anna' })).toBeUndefined();
  expect(await readiness.problemOf(JOB, { signature: 'ben' })).toBe('unlisted');
  expect(await readiness.problemOf({ name: 'disk' }, { signature: 'ben' })).toBeUndefined();
});
