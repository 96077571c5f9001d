import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { configSchema } from '../src/agent/config/files/schema.ts';
import { CONFIG_TABLE } from '../src/agent/config/table/table.ts';
import { withReference } from './lib/cli-reference.ts';
import { configReference } from './lib/config-reference.ts';
import { writeSite } from './site/site.ts';

/** `npm run docs`: regenerates the generated pages and builds the site. Tests fail if a page is out of date. */
const page = (name: string): URL => new URL(`../docs/${name}`, import.meta.url);

writeFileSync(page('cli.md'), await withReference(readFileSync(page('cli.md'), 'utf8')));
writeFileSync(page('configuration.md'), configReference());
writeFileSync(page('configuration.schema.json'), `${JSON.stringify(configSchema(CONFIG_TABLE), null, 2)}\n`);

const site = fileURLToPath(new URL('../release/docs', import.meta.url));
writeSite(site);
process.stdout.write(`${site}/index.html\n`);
