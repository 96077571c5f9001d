import type { GivenFlag } from '../../src/agent/config/read/flags.ts';

/** Words such as `-node=a` and `--replay` as the command line hands them to the agent. */
export function givenFlags(words: readonly string[]): readonly GivenFlag[] {
  return words.map((word) => {
    const [, name = '', value = 'true'] = /^--?([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    return { name, value };
  });
}
