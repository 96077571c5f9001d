import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { jobCommand, nextSteps } from '../../../../../src/cli/commands/job/next-steps.ts';
import { needs } from '../../../../support/machine.ts';

it.each([
  [false, [expect.stringContaining('job resume')]],
  [true, []],
])('offers to resume a failed run only if no later run has superseded it: %s', (isSuperseded, steps) => {
  const targets = [
    { node: 'web1', state: 'succeeded' },
    { node: 'web2', state: 'not-started' },
  ];
  const status = { id: '1', state: 'failed', isSuperseded, targets, plan: { rollout: {} } };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' })).toEqual(steps);
});

it('suggests commands whose words survive the shell', needs({ program: 'bash' }), () => {
  const words = ["it's\ttwo\nlines \\n", '\u001b[2J1', '', '$(id) é', '\u202e'];
  const script = `reeve() { printf '%s\\0' "$@"; }; ${jobCommand('reeve', { 'rpc-addr': '' }, 'run', ...words)}`;
  expect(execFileSync('bash', ['-c', script], { encoding: 'utf8' }).split('\0').slice(2, -1)).toEqual(words);
});

it('offers -min-healthy=0 if a deploy has spared the last server', () => {
  const plan = {
    request: { round: 1 },
    rollout: { minHealthy: 1 },
    catchUp: { skipsBalancers: true, awaitsOthers: true },
  };
  const status = { id: '1', state: 'failed', targets: [{ node: 'web1', state: 'not-started' }], plan };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' }).join()).toContain('job resume -min-healthy=0 1');
});

it('offers to resume or cancel an interrupted run', () => {
  const status = { id: '1', state: 'interrupted', targets: [], plan: { rollout: {} } };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' })).toEqual([
    'Resume the run: reeve job resume 1',
    'Cancel the run: reeve job cancel 1',
  ]);
});

it('offers to overwrite a later run that a target has refused for', () => {
  const targets = [{ node: 'web1', state: 'not-started', cause: 'later-run' }];
  const status = { id: '1', state: 'failed', isSuperseded: true, targets, plan: { rollout: {} } };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' })).toEqual([expect.stringContaining('-overwrite')]);
});

it('offers to check a relapsed host again, and a rollback whose arguments survive job run', () => {
  const plan = { request: { job: 'deploy', args: ['v2'], targets: ['web1'] }, rollout: {}, catchUp: {} };
  const targets = [{ node: 'web1', state: 'failed', relapsed: true }];
  const status = { id: '1', state: 'failed', targets, plan, rollback: ['-v', '1'] };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' })).toEqual([
    'Roll back: reeve job run -- deploy -v 1',
    'Other options:',
    '  Check again and continue: reeve job resume 1',
  ]);
});

it.each([
  ['a run that has stopped early', {}, false, true],
  ['the current run', {}, true, false],
  ['an attempt to catch up', { repeats: '0' }, false, false],
])('suggests maint off only if it would not abort catching up: %s', (_title, catchUp, isCurrent, isShown) => {
  const plan = { request: { job: 'deploy', args: ['v2'], targets: ['web1'] }, rollout: {}, catchUp };
  const targets = [{ node: 'web1', state: 'failed', drained: true }];
  const status = { id: '1', state: 'failed', targets, plan, isCurrent, rollback: ['v1'] };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' }).join().includes('maint off')).toBe(isShown);
});

it.each([
  [false, 'Roll back: reeve job run deploy v1'],
  [true, 'Deploy again: reeve job run deploy v2'],
])('offers a new run instead of a retry if the failed host catches up: %s', (isCurrent, step) => {
  const plan = { request: { job: 'deploy', args: ['v2'], targets: ['web1'] }, rollout: {}, catchUp: {} };
  const targets = [{ node: 'web1', state: 'failed', drained: true }];
  const status = { id: '1', state: 'failed', targets, plan, isCurrent, rollback: ['v1'] };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' })[0].replace(/ +/g, ' ')).toBe(step);
});

it.each([
  ['has left a host broken', { drained: true }, ['v1'], 'Roll back: reeve job run deploy v1'],
  ['could not drain a host', {}, ['v1'], 'Retry the failed targets: reeve job resume -retry-failed 1'],
  [
    'has no earlier release',
    { drained: true, outputBytes: 9 },
    undefined,
    'Show the output: reeve job logs 1 web1',
  ],
])('recommends one command first for a deploy that %s', (_title, target, rollback, first) => {
  const plan = { request: { job: 'deploy', args: ['v2'], targets: ['web1'] }, rollout: {}, catchUp: {} };
  const status = {
    id: '1',
    state: 'failed',
    targets: [{ node: 'web1', state: 'failed', ...target }],
    plan,
    rollback,
  };
  expect(nextSteps(status, 'reeve', { 'rpc-addr': '' }).slice(0, 2)).toEqual([first, 'Other options:']);
});
