import { expect, it, onTestFinished, vi } from 'vitest';
import type { CommandContext } from '../../../../../src/cli/command.ts';
import { Progress } from '../../../../../src/cli/commands/job/progress.ts';
import { statusOf } from './fake-agent.ts';

it('gives the reason of a step in a log only once the step is slow', () => {
  let now = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now);
  const lines: string[] = [];
  const context = { out: { line: (text: string) => lines.push(text) }, screen: { interactive: false } };
  const progress = new Progress(context as unknown as CommandContext, false);
  onTestFinished(() => {
    progress.stop();
    clock.mockRestore();
  });
  const report = (reason: string): void =>
    progress.update(statusOf('running', [{ node: 'web1', state: 'draining', reason }]));
  report('waiting for lb1');
  report('waiting for lb2');
  now = 10_000;
  report('waiting for lb2');
  expect(lines.map((line) => line.split('web1  ')[1])).toEqual(['draining', 'draining: waiting for lb2']);
});
