import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

// Each read of `ts` passes through vitest's module proxy, which is too slow to do for every node.
const { forEachChild, isCallExpression, isExportDeclaration, isImportDeclaration, isImportTypeNode } = ts;

/** The project's folder. */
export const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** One source file, by its path from the project's folder with `/` between the parts. */
export interface Source {
  readonly path: string;
  readonly ast: ts.SourceFile;
}

/** Parses text as if it stood at `path`. */
export function sourceOf(path: string, text: string): Source {
  return { path, ast: ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true) };
}

/** Every path below a folder that ends in `suffix`, sorted. */
export function pathsBelow(folder: string, suffix: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(suffix))
    .map((entry) => relative(ROOT, join(entry.parentPath, entry.name)).replaceAll('\\', '/'))
    .sort();
}

/** The text of a project file, by its path from the project's folder. */
export function textOf(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

let product: readonly Source[] | undefined;

/** The product: everything below `src` and `bin`, parsed once for all rules. */
export function productSources(): readonly Source[] {
  product ??= [...pathsBelow('src', '.ts'), ...pathsBelow('src', '.tsx'), ...pathsBelow('bin', '.ts')].map(
    (path) => sourceOf(path, textOf(path)),
  );
  return product;
}

/** Where a node stands, as `path:line`. */
export function placeOf(source: Source, node: ts.Node): string {
  return `${source.path}:${source.ast.getLineAndCharacterOfPosition(node.getStart(source.ast)).line + 1}`;
}

/** Calls `visit` for a node and everything in it. */
export function walk(node: ts.Node, visit: (node: ts.Node) => void): void {
  const enter = (inner: ts.Node): void => {
    visit(inner);
    forEachChild(inner, enter);
  };
  enter(node);
}

/** One module named by a source: in an import, a re-export, a dynamic import or an import type. */
export interface ModuleReference {
  readonly specifier: string;
  readonly node: ts.Node;
  /** Erased by the compiler. */
  readonly typeOnly: boolean;
  /** Loaded when the code runs: `import('…')`. */
  readonly lazy: boolean;
}

const modules = new WeakMap<Source, readonly ModuleReference[]>();

/** Every module a source names. The result is cached, because many rules need it. */
export function modulesOf(source: Source): readonly ModuleReference[] {
  const known = modules.get(source);
  if (known !== undefined) return known;
  const found: ModuleReference[] = [];
  modules.set(source, found);
  const add = (node: ts.Node, literal: ts.Node | undefined, typeOnly: boolean, lazy: boolean): void => {
    if (literal === undefined || !ts.isStringLiteralLike(literal)) return;
    found.push({ specifier: literal.text, node, typeOnly, lazy });
  };
  walk(source.ast, (node) => {
    if (isImportDeclaration(node)) add(node, node.moduleSpecifier, isTypeOnlyImport(node), false);
    else if (isExportDeclaration(node)) add(node, node.moduleSpecifier, node.isTypeOnly, false);
    else if (isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) {
      add(node, node.argument.literal, true, false);
    } else if (isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) {
      add(node, node.arguments[0], false, true);
    }
  });
  return found;
}

function isTypeOnlyImport(node: ts.ImportDeclaration): boolean {
  const clause = node.importClause;
  if (clause === undefined) return false;
  if (clause.isTypeOnly) return true;
  const named = clause.namedBindings;
  if (clause.name !== undefined || named === undefined || !ts.isNamedImports(named)) return false;
  return named.elements.length > 0 && named.elements.every((element) => element.isTypeOnly);
}
