// Decides how the arguments of a run reach a job's `run` command. The arguments never become part of the shell code.

import { filesRun } from '../../system/programs/script-files.ts';

const QUOTED = /'[^']*'|"[^"]*"/g;
/** Matches `$1`, `${2:-default}`, `$@`, `$*`, `$#`, and the shell commands that read the arguments implicitly. */
const READS_ARGUMENTS = /\$\{?[1-9@*#]|\bgetopts\b|\bfor\s+\w+\s*;?\s*do\b/;
/** Matches the syntax that makes a line more than one plain command. Redirections such as `2>&1` are allowed. */
const COMPOUND = /[;|()`#\\\n]|(?<![<>])&/;

/**
 * Returns the command that runs `line` in a shell. Arguments that are appended to the command become the shell's
 * positional parameters, and `$0` is the job's name.
 *
 * If the line is a single word, or only starts a program by its path, that program also receives the arguments. Any
 * other line must ask for the arguments with `"$@"` or `"$1"`. Appending the arguments to a line such as `apt-get -y
 * upgrade` would let every caller add options, and some options run arbitrary commands.
 */
export function shellCommand(
  line: string,
  job: string,
): { readonly command: readonly string[]; readonly usesArguments: boolean } {
  const trimmed = line.trim();
  const isSimple = !COMPOUND.test(trimmed.replace(QUOTED, ''));
  const startsProgram = isSimple && (!/\s/.test(trimmed) || filesRun(['sh', '-c', trimmed]).length > 0);
  const isAppended = startsProgram && !READS_ARGUMENTS.test(trimmed.replace(QUOTED, withoutLiteral));
  return {
    command: ['/bin/sh', '-c', isAppended ? `${trimmed} "$@"` : line, job],
    usesArguments: isAppended || READS_ARGUMENTS.test(line),
  };
}

/** Removes a string in single quotes, because the shell does not expand parameters in such a string. */
const withoutLiteral = (quoted: string): string => (quoted.startsWith("'") ? '' : quoted);
