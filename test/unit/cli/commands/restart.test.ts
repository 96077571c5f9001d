import { expect, it } from 'vitest';
import type { HealthProblem } from '../../../../src/api/health.ts';
import { plainRuleProblems } from '../../../../src/features/health/closed-host.ts';
import { member, run } from '../fake-context.ts';

function restartWith(problems: readonly HealthProblem[], names = ['web1']) {
  const answers = {
    health: { problems, version: '3.0.0' },
    handlers: [],
    restart: { pid: 7, version: '3.0.0' },
  };
  const members = async () => names.map((name) => member(name));
  const client = { call: async (name: string) => answers[name] ?? {}, members, close: () => undefined };
  return run(['restart'], { connect: async () => client });
}

it.each([
  [
    ['web1', 'web2'],
    { code: 1, stdout: '', stderr: expect.stringMatching(/cannot start.*touch \/etc\/reeve\/plain/) },
  ],
  [['web1'], { code: 0, stdout: expect.stringContaining('Restart complete') }],
])(
  'restarts a plain agent of 3.0.0 whose file is missing only if it is alone: %j',
  async (names, outcome) => {
    const problems = plainRuleProblems({ plainRule: { lacksFile: () => true } });
    expect(await restartWith(problems, names)).toMatchObject(outcome);
  },
);

it('does not repeat problems that the restart cannot cause', async () => {
  const problem: HealthProblem = { what: 'settings', severity: 'warning', text: 'a reload has failed' };
  expect(await restartWith([problem])).toMatchObject({ code: 0, stderr: '' });
});
