/**
 * npm's `prepare` script, the only one that npm runs before it packs a git dependency. It builds dist/ unless that is current.
 * The published package has no scripts/ folder and needs no build, so package.json first tests for this file.
 */
import { existsSync, realpathSync } from 'node:fs';
import { buildIfStale, buildNeeded, COMPILER, installIfNeeded, main, ROOT } from './lib/project.mjs';

/** `npm ci` in a checkout only installs. The command that follows it builds, and reports compile errors. */
function isCleanInstallHere() {
  const { npm_command: command, npm_config_local_prefix: project } = process.env;
  return command === 'ci' && project !== undefined && realpathSync(project) === ROOT;
}

await main(async () => {
  if (isCleanInstallHere() || !buildNeeded()) return;
  // During `npm install -g`, npm does not install the development dependencies of the clone.
  if (!existsSync(COMPILER)) await installIfNeeded();
  await buildIfStale();
});
