import { readdirSync } from 'node:fs';
import { hasConfigExtension } from './syntax.ts';

/** The number of file names in one warning. */
const MAX_NAMES = 5;

/** Formats that are probably meant for the agent, and a supported file that an editor has saved as `.txt`. */
const OTHER_FORMAT = /\.(?:hcl|toml|json5|hjson|(?:jsonc?|ya?ml)\.txt)$/i;
/** These extensions are also common for the files of other programs, such as templates. */
const GENERIC_FORMAT = /\.(?:conf|config|cfg|ini|properties|xml)$/i;
const AGENT_NAME = /^(?:reeve|serf|consul|agent|config)\b/i;

/** Returns a warning for each directory in `paths` with files that look like configuration, but are not read. */
export function ignoredFileNotes(paths: readonly string[]): readonly string[] {
  return paths.flatMap((path) => {
    const names = visibleFilesIn(path);
    const hasNoConfig = !names.some(hasConfigExtension);
    const ignored = names.filter(
      (name) =>
        OTHER_FORMAT.test(name) || (GENERIC_FORMAT.test(name) && (hasNoConfig || AGENT_NAME.test(name))),
    );
    if (ignored.length === 0) return [];
    const more = ignored.length > MAX_NAMES ? ` and ${ignored.length - MAX_NAMES} more` : '';
    const shown = ignored.slice(0, MAX_NAMES).map((name) => JSON.stringify(name));
    return [
      `Warning: ignoring ${shown.join(', ')}${more} in '${path}', because only .json, .jsonc, .yaml and .yml files are read; convert the configuration to JSON or YAML`,
    ];
  });
}

function visibleFilesIn(path: string): readonly string[] {
  try {
    return readdirSync(path, { withFileTypes: true })
      .filter((entry) => !entry.isDirectory() && !entry.name.startsWith('.'))
      .map(({ name }) => name)
      .sort();
  } catch {
    // The path is a file, or reading the sources has already reported the error.
    return [];
  }
}
