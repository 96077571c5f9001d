import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { shellCommand } from '../../../../src/features/jobs/shell-line.ts';

const ARGS = ['a b', '$(echo x); echo y'];

describe('shellCommand', () => {
  it.each([
    ['echo', 'a b $(echo x); echo y\n', true],
    [`/usr/bin/printf '[%s]'`, '[a b][$(echo x); echo y]', true],
    [`A=1 /usr/bin/printf '%s;' '$1' 2>&1\n`, '$1;a b;$(echo x); echo y;', true],
    ['/bin/echo "$2"', '$(echo x); echo y\n', true],
    ['echo "$0 $#"', 'deploy 2\n', true],
    ['for one; do echo "$one"; done', 'a b\n$(echo x); echo y\n', true],
    ['echo fixed options', 'fixed options\n', false],
    ['/bin/echo one | tail -n 1', 'one\n', false],
    ['/bin/echo one # comment', 'one\n', false],
    ['/bin/echo one;', 'one\n', false],
  ])('runs %j with the arguments as data', (line, output, usesArguments) => {
    const {
      command: [file = '', ...args],
      ...rest
    } = shellCommand(line, 'deploy');
    expect(execFileSync(file, [...args, ...ARGS], { encoding: 'utf8' })).toBe(output);
    expect(rest).toEqual({ usesArguments });
  });
});
