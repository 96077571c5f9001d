// Derives from the text of a unit what its processes may do, as systemd.exec(5) describes.

import { anyOf } from '../../base/regexp.ts';
import { isWithin, UNIT_DIRECTORIES } from './unit-sandbox.ts';

const TRUE = /^(?:1|yes|true|on)$/i;
const UNSET = /^(?:0|no|false|off|)$/i;

/** The directives that restrict what a service may do. */
const RESTRICTING_DIRECTIVE = anyOf(
  String.raw`(?:Protect|Private|Restrict)\w+`, // `ProtectSystem`, `PrivateTmp`
  '(?:ReadOnly|ReadWrite|Inaccessible|NoExec|BindReadOnly)Paths', // `ReadOnlyPaths`
  'CapabilityBoundingSet',
  'NoNewPrivileges',
  'SystemCallFilter',
  'MemoryDenyWriteExecute',
  'TemporaryFileSystem',
  'IPAddressDeny',
  'RootDirectory',
  '(?:Dynamic)?User', // `User`, `DynamicUser`
);
const RESTRICTING = new RegExp(`^(?:${RESTRICTING_DIRECTIVE})$`);

export class UnitAccess {
  /** The assigned values of each directive, in order. */
  readonly #values = new Map<string, string[]>();

  constructor(text: string) {
    const lines = text.replace(/^[ \t]*[#;].*\n/gm, '').replace(/\\\r?\n/g, ' ');
    for (const [, name = '', value = ''] of lines.matchAll(/^[ \t]*(\w+)[ \t]*=(.*)$/gm))
      this.#values.getOrInsert(name, []).push(value.trim());
  }

  /** True if a drop-in must add `value` to the list `directive` for the unit to have that access. */
  lacks(directive: string, value: string): boolean {
    if (directive === 'ReadWritePaths') return this.#isReadOnly(barePath(value));
    if (this.#list(directive).includes(value)) return false;
    if (directive === 'AmbientCapabilities') return !this.#isRootWith(value);
    if (directive === 'SupplementaryGroups') return !this.#isRootWith('CAP_DAC_OVERRIDE');
    // Without an allow list in the unit, the value would start one, and so forbid everything else.
    const [first] = this.#list(directive);
    if (first !== undefined) return !first.startsWith('~');
    return directive === 'CapabilityBoundingSet' && this.#values.has(directive);
  }

  /** Lists the directives that can stop a root script. `ReadWritePaths` counts, because a listed file cannot be replaced. */
  restrictions(): string[] {
    return [...this.#values.keys()].filter((name) => {
      if (name === 'CapabilityBoundingSet') return this.#last(name) !== '~';
      return RESTRICTING.test(name) && !UNSET.test(this.#last(name)) && this.#last(name) !== 'root';
    });
  }

  #isRootWith(capability: string): boolean {
    const isRoot = ['', '0', 'root'].includes(this.#last('User')) && !TRUE.test(this.#last('DynamicUser'));
    return isRoot && !this.lacks('CapabilityBoundingSet', capability);
  }

  #isReadOnly(path: string): boolean {
    const system = TRUE.test(this.#last('DynamicUser')) ? 'strict' : this.#last('ProtectSystem');
    const closed = [
      ...(UNSET.test(system) ? [] : ['/usr', '/boot', '/efi']),
      ...(system === 'full' ? ['/etc'] : []),
      ...(system === 'strict' ? ['/'] : []),
      ...(UNSET.test(this.#last('ProtectHome')) ? [] : ['/home', '/root', '/run/user']),
      ...this.#list('ReadOnlyPaths'),
    ];
    // The most specific entry decides.
    const longestMatch = (entries: readonly string[]): number =>
      Math.max(0, ...entries.map(barePath).map((entry) => (isWithin(path, [entry]) ? entry.length : 0)));
    return longestMatch(closed) > longestMatch([...UNIT_DIRECTORIES, ...this.#list('ReadWritePaths')]);
  }

  #last(directive: string): string {
    return this.#values.get(directive)?.at(-1) ?? '';
  }

  /** An empty assignment resets a list, and a single `~` resets it to every capability. */
  #list(directive: string): string[] {
    const values = this.#values.get(directive) ?? [];
    const current = values.slice(Math.max(0, values.lastIndexOf(''), values.lastIndexOf('~')));
    return (current.join(' ').match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', ''));
  }
}

function barePath(entry: string): string {
  return entry.replace(/^-?\+?/, '');
}
