#!/usr/bin/env node
// On 'reeve event purge index.html', deletes /var/cache/app/index.html. Needs Node.js 26 or newer.
import { existsSync, rmSync } from 'node:fs';
import { text } from 'node:stream/consumers';

const cache: string = process.env['CACHE_DIR'] ?? '/var/cache/app';

// With share_output, the sender sees the last line of stderr.
function fail(message: string): never {
  console.error(message);
  process.exit(1);
}

// Any member can send the payload, so check it before you use it.
const page: string = (await text(process.stdin)).trimEnd();
if (!/^[\w-][\w.-]*$/.test(page)) fail('Not purged: the payload must be a file name, such as index.html');
if (!existsSync(`${cache}/`)) fail(`Not purged: ${cache} is missing`);

rmSync(`${cache}/${page}`, { force: true });
console.log(`Purged ${page}`);
