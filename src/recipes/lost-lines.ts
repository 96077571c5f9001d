import { ipText } from '../base/address.ts';
import type { MemberInfo } from '../events/event.ts';

/**
 * Returns the lines of configuration that are lost if `after` replaces `before`. Comments, layout and the list entries of
 * members do not count. The comparison uses words, so it needs no knowledge of the file's format.
 */
export function lostLines(before: string, after: string, members: readonly MemberInfo[]): readonly string[] {
  const kept = after.split('\n').flatMap(wordsOf);
  const sequence = ` ${kept.join(' ')} `;
  const names = new Set(members.flatMap(({ name, addr }) => [name, ipText(addr)]));
  const vocabulary = new Set([...kept, ...names]);
  return before.split('\n').filter((line) => {
    const words = wordsOf(line);
    const isEntry = words.some((word) => names.has(word)) && words.every((word) => vocabulary.has(word));
    return words.length > 0 && !isEntry && !sequence.includes(` ${words.join(' ')} `);
  });
}

function wordsOf(line: string): readonly string[] {
  return line.replace(/(?:^|\s)#.*/, '').match(/[\p{L}\p{N}_.-]+/gu) ?? [];
}
