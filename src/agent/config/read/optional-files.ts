import { type Note, warning } from '../../../base/notes.ts';
import type { SourceFile } from './file.ts';

/**
 * Leaves out each optional file that would make the configuration invalid, and returns a warning for that file. Older
 * releases and Serf do not read a directory's files with an upper-case extension, so such a file must not stop the agent.
 *
 * @param errorsOf validates the configuration that consists of the given files
 */
export async function withoutInvalidOptionalFiles(
  all: readonly SourceFile[],
  errorsOf: (files: readonly SourceFile[]) => Promise<readonly string[]>,
): Promise<{ readonly files: readonly SourceFile[]; readonly notes: readonly Note[] }> {
  const reasons = new Map<SourceFile, string>();
  for (const file of all) {
    if (file.isOptional && 'error' in file.read)
      reasons.set(file, file.read.faults[0]?.text ?? file.read.error.message);
  }
  const usable = (): readonly SourceFile[] => all.filter((file) => !reasons.has(file));
  if ((await errorsOf(usable())).length > 0) {
    // Add the optional files one at a time, to find the files that cause an error.
    const untried = new Set(usable().filter(({ isOptional }) => isOptional));
    const errorsSoFar = () => errorsOf(usable().filter((file) => !untried.has(file)));
    let known = await errorsSoFar();
    for (const file of [...untried]) {
      untried.delete(file);
      const errors = await errorsSoFar();
      const added = errors.find((text) => !known.includes(text));
      if (added === undefined) known = errors;
      else reasons.set(file, added);
    }
  }
  const notes = [...reasons].map(([{ path }, reason]) =>
    warning(
      'invalid-optional-file',
      `ignoring the invalid file '${path}': ${reason}; correct or remove the file`,
    ),
  );
  return { files: usable(), notes };
}
