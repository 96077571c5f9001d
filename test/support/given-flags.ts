import type { GivenFlag } from '../../src/agent/config/read/flags.ts';

/** Converts arguments such as `-node=a` and `--replay` to the form that the CLI passes to the agent. */
export function givenFlags(words: readonly string[]): readonly GivenFlag[] {
  return words.map((word) => {
    const [, name = '', value = 'true'] = /^--?([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    return { name, value };
  });
}
