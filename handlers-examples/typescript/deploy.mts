#!/usr/bin/env node
// On 'reeve event deploy v42', points /srv/app/current at /srv/app/releases/v42. Needs Node.js 26 or newer.
import { existsSync, renameSync, symlinkSync } from 'node:fs';
import { text } from 'node:stream/consumers';

const app: string = process.env['APP_DIR'] ?? '/srv/app';

// With share_output, the sender sees the last line of stderr.
function fail(message: string): never {
  console.error(message);
  process.exit(1);
}

// Any member can send the payload, so check it before you use it.
const version: string = (await text(process.stdin)).trimEnd();
if (!/^[\w-][\w.-]*$/.test(version)) fail('Not deployed: the payload must be a version, such as v42');
if (!existsSync(`${app}/releases/${version}/`)) fail(`Not deployed: ${app}/releases/${version} is missing`);

const next = `${app}/next.${process.pid}`;
symlinkSync(`releases/${version}`, next);
renameSync(next, `${app}/current`);
// Reload your application here.
console.log(`Deployed ${version}`);
