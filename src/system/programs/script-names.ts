import { filesRun } from './script-files.ts';

const { raw } = String;

/** The characters that end a word in a shell command. */
const DELIMITERS = raw`\s'";&|<>`;
/** A match starts only at the start of a word or after `=`, because trying every position takes quadratic time. */
const WORD_START = `(?<![^${DELIMITERS}=])`;
const WORD_END = `(?![^${DELIMITERS}])`;
/** `bin/watch.py` */
const SCRIPT_FILE = raw`[^${DELIMITERS}=]+\.(?:py|sh|[cm]?[jt]s|rb|pl|php)`;
/** The rest of a simple command, such as `--out list.js` */
const ARGUMENTS = raw`[^;&|\n]*`;
/** Finds a script behind a wrapper such as `env` or `tsx`. Skips its arguments, which may be files that it writes. */
const SCRIPT_NAME = new RegExp(`${WORD_START}(${SCRIPT_FILE})${WORD_END}${ARGUMENTS}`, 'g');

const REDIRECTION = />\s*\S+/g;

/** Returns the scripts that a command names, and then its program, if it has a path. */
export function scriptsOf(command: readonly string[]): readonly string[] {
  const scripts = command.join(' ').replace(REDIRECTION, '').matchAll(SCRIPT_NAME);
  return [...new Set([...scripts.map(([, file = '']) => file), ...filesRun(command).toReversed()])];
}
