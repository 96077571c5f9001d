import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { withReference } from '../../../scripts/lib/cli-reference.ts';
import type { Command } from '../../../src/cli/command.ts';
import { COMMANDS } from '../../../src/cli/commands/index.ts';

const commands: readonly (readonly [string, Command])[] = await Promise.all(
  Object.entries(COMMANDS).map(async ([name, [, load]]) => [name, (await load()).command] as const),
);

const codeIn = (text = ''): string[] => text.split('`').filter((_, at) => at % 2 === 1);

describe('docs/cli.md', () => {
  const page = readFileSync(new URL('../../../docs/cli.md', import.meta.url), 'utf8');

  it('contains the current command reference, which npm run docs generates', async () => {
    expect(page).toBe(await withReference(page));
  });

  const section = (title: string): string => page.split(`\n### ${title}\n`)[1]?.split('\n##')[0] ?? '';

  it('has a section for every command, which names exactly its flags', () => {
    for (const [name, { builder }] of commands) {
      const own = section(`reeve ${name}`);
      expect(own, name).not.toBe('');
      const text = own.includes('All of [run]') ? own + section('reeve run') : own;
      const flags = text.match(/(?<=^(?:\| |\[Shared flags\].*)`-)[\w-]+/gm) ?? [];
      expect([...flags].sort(), name).toEqual(Object.keys(builder).sort());
    }
  });

  it('describes each shared flag once', () => {
    const rows = section('Shared flags').match(/^\| `-.*/gm) ?? [];
    expect(rows.map((row) => page.split(row).length - 1)).toEqual([1, 1, 1, 1]);
  });

  it('has a row in the JSON table that states whether each command and action supports --json', () => {
    const rows = [...section('JSON').matchAll(/^\| (`.*) \| (.*) \|$/gm)].flatMap(([, names, fields = '']) =>
      codeIn(names).map((words) => ({
        name: words.replace(/ [-A-Z].*/, ''),
        hasFlag: !/`--json` is an error|has no `--json`/.test(fields),
      })),
    );
    for (const [name, { builder, offers }] of commands) {
      // The argument of `completion` is a shell, not an action.
      const actions = name === 'completion' ? undefined : offers?.[0];
      for (const form of Array.isArray(actions) ? actions.map((action) => `${name} ${action}`) : [name])
        expect(rows, form).toContainEqual({ name: form, hasFlag: 'json' in builder });
    }
  });

  it('names the commands whose flags end at the first argument', () => {
    const strict = commands.filter(
      ([, { command, builder, flagsAnywhere }]) =>
        /[<[]/.test(command) && Object.keys(builder).length > 0 && !flagsAnywhere,
    );
    const named = codeIn(/^Flags end at the first argument.*/m.exec(page)?.[0]);
    expect(named.sort()).toEqual(strict.map(([name]) => name).sort());
  });

  it('is not generated if the page lacks the markers for the reference', async () => {
    await expect(withReference('# A page\n')).rejects.toThrow('lacks the lines');
  });
});
