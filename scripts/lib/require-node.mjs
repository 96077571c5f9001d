// Refuses a Node.js that is too old. The first commands that a newcomer runs import this file before any TypeScript,
// which such a Node.js rejects with an obscure error.
import { readFileSync } from 'node:fs';

const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
const required = Number(engines.node.replace('>=', ''));

if (Number.parseInt(process.versions.node, 10) < required) {
  process.stderr.write(
    `${process.execPath} is Node.js ${process.versions.node}, on which reeve cannot run. Install Node.js ${required} or newer.\n`,
  );
  process.exit(1);
}
