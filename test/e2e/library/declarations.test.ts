// The published declarations are a promise, so a new name must be a decision. After one, run this file with `-u`.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../../..');
const PATH = join(ROOT, 'dist/src/index.d.ts');

/** The public members of each class and interface, by its name. Other exports have no members. */
function publishedNames(): Map<string, string[]> {
  const file = ts.createSourceFile(PATH, readFileSync(PATH, 'utf8'), ts.ScriptTarget.Latest, true);
  const names = new Map<string, string[]>();
  for (const statement of file.statements as readonly ts.DeclarationStatement[]) {
    const hasMembers = ts.isClassDeclaration(statement) || ts.isInterfaceDeclaration(statement);
    const isExported = (ts.getCombinedModifierFlags(statement) & ts.ModifierFlags.Export) !== 0;
    if (statement.name === undefined || !(hasMembers || isExported)) continue;
    const members = hasMembers ? [...statement.members].flatMap(({ name }) => name?.getText() ?? []) : [];
    names.set(statement.name.text, members.filter((name) => !name.startsWith('#')).sort());
  }
  return names;
}

it('publishes one declaration file, which imports nothing', () => {
  const files = readdirSync(join(ROOT, 'dist'), { recursive: true, encoding: 'utf8' });
  expect(files.filter((name) => name.endsWith('.d.ts'))).toEqual(['src/index.d.ts']);
  expect(ts.preProcessFile(readFileSync(PATH, 'utf8')).importedFiles).toEqual([]);
});

it('publishes only the listed names', async () => {
  const lines = [...publishedNames()].map(([name, members]) => `${[name, ...members].join(' ')}\n`);
  await expect(lines.sort().join('')).toMatchFileSnapshot('published-names.txt');
});

it.each([
  'Cluster',
  'RpcClient',
  'ClusterOptions',
  'ConnectOptions',
  'SerfOptions',
  'SwimOptions',
  'SwimProfile',
  'PeerHealth',
])('the guide shows every member of %s', (name) => {
  const guide = readFileSync(join(ROOT, 'docs/library.md'), 'utf8');
  const members = publishedNames().get(name) ?? [];
  const isShown = (member: string) =>
    member === '[Symbol.asyncDispose]' || new RegExp(`[\`.]${member}[\`(.]`).test(guide);
  expect(members).not.toEqual([]);
  expect(members.filter((member) => !isShown(member))).toEqual([]);
});
