import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Returns the code blocks of one language between a heading, such as `## 2. Deploy`, and the next heading. Throws if there are none. */
export function blocksUnder(path: string, heading: string, language: string): [string, ...string[]] {
  const page = readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
  const [section = ''] = `\n${page}`.split(`\n${heading}\n`)[1]?.split(/^##+ /m) ?? [];
  const [first, ...others] = [...section.matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)].flatMap(
    ([, found, block = '']) => (found === language ? [block] : []),
  );
  if (first === undefined) throw new Error(`${path} has no ${language} block under '${heading}'`);
  return [first, ...others];
}

/** Shortens the watch time of every run in a guide's commands. */
export const withShortWatch = (commands: string): string =>
  commands.replaceAll('job run ', 'job run -watch-time=1s ');
