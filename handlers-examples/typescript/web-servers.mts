#!/usr/bin/env node
// A state handler: writes the address of each live web server to a file. Needs Node.js 26 or newer.
import { renameSync, writeFileSync } from 'node:fs';
import { json } from 'node:stream/consumers';
import type { StateInput } from 'reeve';

const path = process.env['LIST_FILE'] ?? '/var/lib/web-servers';
const { members } = (await json(process.stdin)) as StateInput;

// The rename ensures that a reader never sees half a list.
writeFileSync(`${path}.new`, members.map(({ addr }) => `${addr}\n`).join(''));
renameSync(`${path}.new`, path);
// Reload the program that reads the list here.
