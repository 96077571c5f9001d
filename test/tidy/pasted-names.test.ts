import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { nameWord } from '../../src/base/text.ts';

const SRC = join(import.meta.dirname, '../../src');
/** Matches a member's name in a suggested command, unless it is quoted or replaced. Quotes cannot be nested. */
const UNSAFE =
  /'(?:reeve|\$\{[\w.]*program\}) (?:why|force-leave)(?: -\w+)? \$\{(?!nameWord)|reeve (?:why|force-leave)(?: -\w+)? \$\{(?!nameWord|shellWord)/;

it("suggests no command in which a member's name can be more than one word", () => {
  const files = readdirSync(SRC, { recursive: true, encoding: 'utf8' }).filter((name) =>
    /\.tsx?$/.test(name),
  );
  expect(files.filter((name) => UNSAFE.test(readFileSync(join(SRC, name), 'utf8')))).toEqual([]);
  expect(['web2.example.com', 'web2$(touch ran)', "a'b", 'a b', ''].map((name) => nameWord(name))).toEqual([
    'web2.example.com',
    ...Array(4).fill('NAME'),
  ]);
});
