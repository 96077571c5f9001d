/**
 * `npm test`: runs the smoke tests and every suite that needs no live cluster, but skips the heavy files,
 * `*.slow.test.ts` and `*.sample.test.ts`. With `--all` (`npm run test:all`), runs all tests. Other arguments are passed to
 * vitest. If a file, folder or project is named, only its tests run, and dist/ is built only if they need it.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { buildIfStale, installIfNeeded, main, ROOT, run } from '../lib/project.ts';
import { needsBuild } from './needs-build.ts';

const QUICK = ['--project=fast', '--project=mocking', '--project=smoke'];

await main(async () => {
  await installIfNeeded();
  const args = process.argv.slice(2).filter((word) => word !== '--all');
  const isChosen = args.some((word) => word.startsWith('--project') || existsSync(join(ROOT, word)));
  const isAll = process.argv.includes('--all');
  // No quick test needs the declarations, and `npm run check` has the type check that produces them.
  if (needsBuild(args)) await buildIfStale({ needsTypes: isAll || isChosen });
  // A filter by name or title must find the heavy files too.
  const hasFilter = args.some((word) => /^(?:[^-]|-t|--testNamePattern)/.test(word));
  if (!isAll && !isChosen && !hasFilter)
    process.stdout.write('The heaviest files are left out. To run them: npm test -- --project=heavy\n');
  return run(process.execPath, [
    join(ROOT, 'node_modules/vitest/vitest.mjs'),
    'run',
    ...(isAll || isChosen ? [] : hasFilter ? [...QUICK, '--project=heavy'] : QUICK),
    ...args,
  ]);
});
