import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from '../lib/project.mjs';
import type { Runtime } from './single.ts';

/** The licences of a release, and its software bill of materials for vulnerability scanning. */

/** Locations of the Node.js licence, relative to the folder of its executable. */
const NODE_LICENCES = ['../LICENSE', '../share/doc/nodejs/LICENSE', '../share/doc/node/LICENSE', 'LICENSE'];
const LINE = `\n${'-'.repeat(78)}\n\n`;

/** Returns the licence texts of reeve, its bundled packages and Node.js. */
export function licencesOf({ path, version }: Runtime): string {
  const file = NODE_LICENCES.map((name) => join(dirname(path), name)).find((each) => existsSync(each));
  if (file === undefined) {
    throw new Error(`Put the licence of Node.js next to ${path}, as LICENSE. The release must include it.`);
  }
  const own = readFileSync(join(ROOT, 'LICENSE'), 'utf8');
  const bundled = readFileSync(join(ROOT, 'dist/LICENSES.txt'), 'utf8');
  return [`reeve\n\n${own}`, bundled, `Node.js ${version}\n\n${readFileSync(file, 'utf8')}`].join(LINE);
}

interface Sbom {
  readonly metadata: object;
  readonly components: readonly object[];
}

/** Adds Node.js and its components to the build's bill of materials. */
export function billOfMaterials(runtime: Runtime, date: number): string {
  const all = JSON.parse(readFileSync(join(ROOT, 'dist/reeve.cdx.json'), 'utf8')) as Sbom;
  const parts = JSON.parse(
    execFileSync(runtime.path, ['-p', 'JSON.stringify(process.versions)'], { encoding: 'utf8' }),
  ) as Readonly<Record<string, string>>;
  const node = Object.entries(parts)
    .filter(([name, version]) => version !== '' && name !== 'modules' && name !== 'napi')
    .map(([name, version]) => ({
      'bom-ref': `${name}@${version}`,
      type: name === 'node' ? 'platform' : 'library',
      name,
      version,
      ...(name === 'node' && { cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*` }),
      ...(name === 'openssl' && {
        cpe: `cpe:2.3:a:openssl:openssl:${version.replace(/\+.*/, '')}:*:*:*:*:*:*:*`,
      }),
    }));
  const components = [...all.components, ...node];
  const digest = createHash('sha256').update(JSON.stringify(components)).digest('hex');
  const uuid = digest.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-5$3-8$4-$5');
  const bill = {
    ...all,
    serialNumber: `urn:uuid:${uuid}`,
    metadata: { ...all.metadata, timestamp: new Date(date * 1_000).toISOString() },
    components,
  };
  return `${JSON.stringify(bill, null, 2)}\n`;
}
