import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { withReference } from '../../../scripts/lib/cli-reference.ts';
import { COMMANDS } from '../../../src/cli/commands/index.ts';

describe('docs/cli.md', () => {
  const page = readFileSync(new URL('../../../docs/cli.md', import.meta.url), 'utf8');

  it('holds the reference of the commands as they are: npm run docs makes it', async () => {
    expect(page).toBe(await withReference(page));
  });

  it('has a section for every command', () => {
    for (const name of Object.keys(COMMANDS)) expect(page).toContain(`\n### reeve ${name}\n`);
  });

  it('is not generated into a page that has no place for the reference', async () => {
    await expect(withReference('# A page\n')).rejects.toThrow('lacks the lines');
  });
});
