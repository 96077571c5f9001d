/**
 * npm's `prepare` script, which builds dist/ if it is out of date. `prepare` is the only script that npm runs
 * before it packs a git dependency. The published package has no scripts/ folder and needs no build, so the
 * command in package.json runs this file only if the file exists.
 */
import { existsSync, realpathSync } from 'node:fs';
import { buildIfStale, buildNeeded, COMPILER, installIfNeeded, main, ROOT } from './project.ts';

/**
 * True if `npm ci` is running in a checkout. Nothing is built in that case, because the command after `npm ci` builds
 * the project and reports any compile errors.
 */
function isCleanInstallHere(): boolean {
  const { npm_command: command, npm_config_local_prefix: project } = process.env;
  return command === 'ci' && project !== undefined && realpathSync(project) === ROOT;
}

await main(async () => {
  // npx runs this script before every command, and hides its output. A command needs no declarations.
  const options = { needsTypes: process.env['npm_command'] !== 'exec' };
  if (isCleanInstallHere() || !buildNeeded(options)) return;
  // During `npm install -g`, npm does not install the development dependencies of the cloned repository.
  if (!existsSync(COMPILER)) await installIfNeeded();
  await buildIfStale(options);
});
