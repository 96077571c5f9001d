import { expect, it } from 'vitest';
import type { HealthProblem } from '../../../../src/api/health.ts';
import { plainRuleProblems } from '../../../../src/features/health/closed-host.ts';
import { run } from '../fake-context.ts';

function restartWith(problems: readonly HealthProblem[]) {
  const answers = { health: { problems }, handlers: [], restart: { pid: 7, version: '3.0.0' } };
  const client = { call: async (name: string) => answers[name] ?? {}, close: () => undefined };
  return run(['restart'], { connect: async () => client });
}

it('warns that the restart closes a plain member whose file is missing', async () => {
  const problems = plainRuleProblems({ plainRule: { lacksFile: () => true } });
  expect(await restartWith(problems)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Restart complete'),
    stderr: expect.stringMatching(/^Warning: .*refuse its cluster.*sudo touch \/etc\/reeve\/plain/s),
  });
});

it('does not repeat problems that the restart cannot cause', async () => {
  const problem: HealthProblem = { what: 'settings', severity: 'warning', text: 'a reload has failed' };
  expect(await restartWith([problem])).toMatchObject({ code: 0, stderr: '' });
});
