import { readdirSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { hasPipedInput } from '../../../src/cli/piped-input.ts';

vi.mock('node:fs', () => ({
  fstatSync: () => ({ ino: 7, isFile: () => false, isFIFO: () => true }),
  readdirSync: vi.fn(),
  readlinkSync: (path: string) => (path.endsWith('/5') ? 'pipe:[7]' : '/dev/null'),
}));

it.each([
  ['a shell that has closed its end', () => ['0', '1'], true],
  ['a program that holds its end', () => ['0', '5'], false],
  ['a process whose files are unreadable, such as sshd', () => expect.fail('EACCES'), false],
])('tells whether a pipe from %s is a pipeline', (_, files, isPipeline) => {
  vi.mocked(readdirSync).mockImplementation(files as never);
  expect(hasPipedInput()).toBe(isPipeline);
});
