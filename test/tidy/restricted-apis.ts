import ts from 'typescript';
import { modulesOf, placeOf, type Source, walk } from './source.ts';

/** What only one file may touch, because doing it right takes more than the call. */
interface Home {
  readonly file: string;
  /** Global functions and members of global objects, as they are written. */
  readonly names: readonly string[];
  readonly modules: readonly string[];
  readonly why: string;
  /** Where there is no such home: a browser's page cannot load what is made for Node.js. */
  readonly except?: string;
}

const HOMES: readonly Home[] = [
  {
    file: 'src/system/timers.ts',
    names: ['setTimeout', 'setInterval', 'AbortSignal.timeout'],
    modules: ['node:timers', 'node:timers/promises'],
    why: 'is over after a millisecond where a duration is above 24.8 days',
    except: 'src/servers/ui/',
  },
];

/** Every use of something away from its home, one line each. */
export function homeViolations(sources: readonly Source[]): string[] {
  return sources.flatMap((source) => {
    const homes = HOMES.filter(
      ({ file, except }) => file !== source.path && !(except !== undefined && source.path.startsWith(except)),
    );
    const found = (node: ts.Node, what: string, { file, why }: Home): string =>
      `${placeOf(source, node)}: ${what} ${why}; use ${file}`;
    const complaints = modulesOf(source).flatMap(({ specifier, node }) =>
      homes.filter(({ modules }) => modules.includes(specifier)).map((home) => found(node, specifier, home)),
    );
    if (!homes.some(({ names }) => names.some((name) => source.ast.text.includes(name)))) return complaints;
    walk(source.ast, (node) => {
      const name = globalName(node);
      const home = homes.find(({ names }) => name !== undefined && names.includes(name));
      if (home !== undefined) complaints.push(found(node, `${name}`, home));
    });
    return complaints;
  });
}

/** `setTimeout` of `setTimeout(f)` and of `globalThis.setTimeout(f)`, but not of `socket.setTimeout(1)`. */
function globalName(node: ts.Node): string | undefined {
  if (ts.isPropertyAccessExpression(node)) return node.getText().replace(/^global(?:This)?\./, '');
  if (!ts.isIdentifier(node)) return undefined;
  const isMember = ts.isPropertyAccessExpression(node.parent) && node.parent.name === node;
  return isMember ? undefined : node.text;
}
