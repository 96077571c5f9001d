// The sandbox of the packaged systemd unit (packaging/sandbox.conf), and the drop-ins that extend the sandbox.

export const DROP_IN_DIRECTORY = '/etc/systemd/system/reeve.service.d';

/** Directories that the unit's sandbox makes writable by default. */
export const UNIT_DIRECTORIES: readonly string[] = ['/etc/reeve', '/var/lib/reeve', '/run/reeve'];

/** The values of each directive in a `[Service]` section. */
type Directives = ReadonlyMap<string, readonly string[]>;

/** True if the path is one of the directories, or is below one of the directories. */
export function isWithin(path: string, directories: readonly string[]): boolean {
  return directories.some((directory) => `${path}/`.startsWith(directory.replace(/\/?$/, '/')));
}

/** Omits a directive that has no values, because systemd treats an empty assignment as a reset of the unit's list. */
export function directiveLines(directives: Directives): string[] {
  return [...directives]
    .filter(([, values]) => values.length > 0)
    .map(([directive, values]) => `${directive}=${values.map(systemdWord).join(' ')}`);
}

/** Escapes a list item for systemd, where `%` starts a specifier and spaces need quotes. */
function systemdWord(word: string): string {
  const text = word.replaceAll('%', '%%');
  return /^[\w./%@:+-]+$/.test(text) ? text : `"${text.replaceAll(/["\\]/g, '\\$&')}"`;
}
