import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { LOADER } from '../../../src/cli/commands/recipe/loader.ts';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { findRecipe } from '../../../src/recipes/find.ts';
import { testRecipe } from '../../../src/recipes/test-recipe.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs, programPath } from '../../support/machine.ts';

const nginx = programPath('nginx');

/** Returns a search path whose nginx rejects `-e`, as versions before 1.19.5 do. */
function pathWithOldNginx(folder: string): string {
  const script = `#!/bin/sh\nfor word; do [ "$word" != -e ] || exit 1; done\nexec ${nginx} "$@"\n`;
  writeFileSync(join(folder, 'nginx'), script, { mode: 0o755 });
  return `${folder}:${process.env['PATH']}`;
}

describe('with an nginx that has no -e option', needs({ program: 'nginx' }), () => {
  test.each([
    ['upstream web { server 10.0.0.1:80; }', 0],
    ['upstream web { server 10.0.0.1:80 nonsense; }', 1],
  ])('the check of %j exits with %i', (text, status) => {
    const folder = folderOfTest();
    const staged = join(folder, 'staged');
    writeFileSync(staged, text);
    const env = { PATH: pathWithOldNginx(folder) };
    expect(spawnSync(join(recipeDirectory(), 'nginx/nginx-check.sh'), [staged], { env }).status).toBe(status);
  });

  test('every fixture passes', async () => {
    const recipe = findRecipe(recipeDirectory(), 'nginx');
    const report = await testRecipe({ recipe, load: LOADER, path: pathWithOldNginx(folderOfTest()) });
    expect(report).toMatchObject({ ok: true, checker: { status: 'accepted' } });
  });
});
