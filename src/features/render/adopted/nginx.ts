// Recognises the upstreams and their server lines in an nginx file.

import { anyOf } from '../../../base/regexp.ts';
import { type Section, type ServerLine, type Statement, splitAddress, unquoted } from './section.ts';

const { raw } = String;

/** A variable in braces. Its opening brace does not start a block. */
const BRACED_VARIABLE = raw`\$\{\w+\}`;
const TOKEN = new RegExp(
  anyOf(
    raw`#[^\n]*`, // a comment
    raw`"(?:\\.|[^"\\])*"`, // "a \"b\" c"
    raw`'(?:\\.|[^'\\])*'`, // 'a \'b\' c'
    '[;{}]', // the end of a statement, or the start or end of a block
    raw`(?:\\.|${BRACED_VARIABLE}|[^ \t\r\n;{])+`, // a word, such as weight=2
  ),
  'gs',
);

export function nginxUpstreams(text: string): readonly Section[] {
  const found: Section[] = [];
  let open: (Statement & { body: Statement[] }) | undefined;
  let words: string[] = [];
  let at = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token.startsWith('#')) continue;
    if (words.length === 0) at = index;
    if (!/^[;{}]$/.test(token)) {
      words.push(token);
      continue;
    }
    const statement = { at, end: index + 1, words };
    if (token === ';') open?.body.push(statement);
    else if (token === '{' && words[0] === 'upstream') open = { ...statement, body: [] };
    else if (open !== undefined) {
      const servers = open.body.filter((child) => child.words[0] === 'server').map(serverLine);
      found.push({ ...open, end: index, servers });
      open = undefined;
    }
    words = [];
  }
  return found;
}

function serverLine(statement: Statement): ServerLine {
  const [, address, ...options] = statement.words;
  const { host, port = '80' } = splitAddress(unquoted(address));
  return {
    ...statement,
    host,
    port: /^\d+$/.test(port) && !options.some((word) => word.startsWith('service=')) ? port : undefined,
    // `resolve` applies only to host names, and reeve writes addresses.
    options: options.filter((word) => !word.startsWith('weight=') && word !== 'resolve'),
    weight: options.findLast((word) => word.startsWith('weight='))?.slice('weight='.length),
    isBackup: options.includes('backup') && !options.includes('down'),
    isReserve: options.includes('backup') || options.includes('down'),
  };
}
