import { describe, expect, it } from 'vitest';
import type { Text } from './citations.ts';
import { callsIn, configMistake, examplesOf, mistakeIn } from './examples.ts';
import { pathsBelow, textOf } from './source.ts';

const PAGES: readonly Text[] = [
  'README.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...['docs', 'packaging', 'handlers-examples'].flatMap((folder) => pathsBelow(folder, '.md')),
]
  .filter((path) => !path.startsWith('docs/protocol/'))
  .map((path) => ({ path, text: textOf(path) }));
const EXAMPLES = PAGES.flatMap(examplesOf);

describe('examples in the pages', () => {
  it('call commands that exist, with flags that these take', async () => {
    const calls = EXAMPLES.flatMap((example) => callsIn(example).map((words) => ({ example, words })));
    const mistakes: string[] = [];
    for (const { example, words } of calls) {
      const mistake = await mistakeIn(words);
      if (mistake !== undefined) mistakes.push(`${example.place}: ${mistake}`);
    }
    expect(mistakes).toEqual([]);
    expect(calls.length).toBeGreaterThan(300);
  });

  it('are configurations that an agent reads', async () => {
    const mistakes: string[] = [];
    for (const example of EXAMPLES) {
      const mistake = await configMistake(example);
      if (mistake !== undefined) mistakes.push(`${example.place}: ${mistake}`);
    }
    expect(mistakes).toEqual([]);
  });
});

describe('an example', () => {
  const wrong = async (text: string): Promise<readonly (string | undefined)[]> => {
    const [example] = examplesOf({ path: 'a.md', text: `\`\`\`sh\n${text}\n\`\`\`` });
    return Promise.all(callsIn(example ?? expect.fail()).map(mistakeIn));
  };

  it('is seen behind other words, and up to the end of its command', async () => {
    expect(await wrong('sudo reeve members -nme x | head -1 # comment')).toEqual([
      "'members' does not take '-nme x'",
    ]);
    expect(await wrong('(umask 077 && reeve keygen > key) && reeve membrs x')).toEqual([
      undefined,
      "no command 'membrs x'",
    ]);
    expect(await wrong('reeve run \\\n  -tag role=web -set "a b"')).toEqual([
      "'run' does not take '-tag role=web -set a b'",
    ]);
  });
});
