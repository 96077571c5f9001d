// Finds the directives that apply to an HAProxy backend.

import { defaultsOf } from './haproxy.ts';
import { type Section, type Statement, unquoted } from './section.ts';

/** The last directive that starts with `pattern`, or an empty string. */
export function setting(directives: readonly Statement[], pattern: string): string {
  const start = new RegExp(`^${pattern}\\b`);
  return directives.map(({ words }) => words.join(' ')).findLast((line) => start.test(line)) ?? '';
}

export function directivesOf(sections: readonly Section[], section: Section): readonly Statement[] {
  return [...defaultsOf(sections, section), ...section.body];
}

/** The directives of the frontends that may send requests to the backend. */
export function frontendDirectives(sections: readonly Section[], backend: Section): readonly Statement[] {
  const leadsHere = ({ words: [keyword = '', name = ''] }: Statement): boolean =>
    /^(?:default|use)_backend$/.test(keyword) &&
    (unquoted(name) === unquoted(backend.words[1]) || name.includes('%'));
  return sections
    .filter(({ words: [kind] }) => kind === 'frontend' || kind === 'listen')
    .map((frontend) => directivesOf(sections, frontend))
    .filter((directives) => directives.some(leadsHere))
    .flat();
}

/** The options that `default-server` gives to a server at the offset `at`. */
export function inheritedOptions(directives: readonly Statement[], at: number): readonly string[] {
  return directives.flatMap((directive) =>
    directive.at < at && directive.words[0] === 'default-server' ? directive.words.slice(1) : [],
  );
}

/** The word after the last occurrence of `option`. */
export function optionValue(words: readonly string[], option: string): string | undefined {
  return words.includes(option) ? unquoted(words[words.lastIndexOf(option) + 1]) : undefined;
}
