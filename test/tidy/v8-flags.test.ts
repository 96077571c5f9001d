import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { expect, it, onTestFinished, vi } from 'vitest';

vi.mock('node:v8');
vi.mock('../../src/cli/no-debugger.ts');

it('does not set --memory-reducer-single-gc, because V8 can abort when that flag changes at run time', () => {
  const source = readFileSync(new URL('../../bin/launchers/start.ts', import.meta.url), 'utf8');
  const code = source.replaceAll(/\/\*\*.*?\*\//gs, '');
  expect(code).toContain('setFlagsFromString');
  expect(code).not.toMatch(/memory.reducer.single.gc/);
});

it("resets the agent's flags at its exit, where they can deadlock Node.js 24", async () => {
  const { argv } = process;
  const once = vi.spyOn(process, 'once').mockReturnValue(process);
  onTestFinished(() => {
    process.argv = argv;
    once.mockRestore();
  });
  process.argv = ['node', 'reeve', 'run'];
  (await import('../../bin/launchers/start.ts')).tune();
  expect(setFlagsFromString).toHaveBeenLastCalledWith(expect.stringContaining('--optimize-for-size'));
  for (const [event, listener] of once.mock.calls) if (event === 'exit') listener();
  expect(setFlagsFromString).toHaveBeenLastCalledWith(expect.stringContaining('--no-optimize-for-size'));
});
