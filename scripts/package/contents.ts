import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { tryOr } from '../../src/base/try-or.ts';
import { ROOT } from '../lib/project.ts';
import type { Runtime } from './single.ts';

/** The licences of a release, and its software bill of materials for vulnerability scanning. */

/** Locations of the Node.js licence, relative to the folder of its executable. */
const NODE_LICENCES = ['../LICENSE', '../share/doc/nodejs/LICENSE', '../share/doc/node/LICENSE', 'LICENSE'];
/** Other programs also unpack a LICENSE into a folder such as /usr/local. */
const NODE_LICENCE_START = 'Node.js is licensed for use as follows:';
const LINE = `\n${'-'.repeat(78)}\n\n`;

/** Some installations of Node.js have only the executable. Packages for one's own hosts must still build there. */
export function nodeLicenceOf({ path, version }: Runtime, warn: (text: string) => void): string {
  const licence = NODE_LICENCES.map((name) => join(dirname(path), name))
    .map((file) => tryOr(() => readFileSync(file, 'utf8'), ''))
    .find((text) => text.trimStart().startsWith(NODE_LICENCE_START));
  if (licence !== undefined) return licence;
  const url = `https://github.com/nodejs/node/blob/${version}/LICENSE`;
  warn(
    `Warning: ${path} has no licence file of Node.js, so the packages only link to that licence. Before you distribute them, save ${url} next to that executable, and build again.\n`,
  );
  return `The licences of Node.js and its components are at ${url}\n`;
}

/** Returns the licence texts of reeve, its bundled packages and Node.js. */
export function licencesOf(runtime: Runtime, warn: (text: string) => void): string {
  const own = readFileSync(join(ROOT, 'LICENSE'), 'utf8');
  const bundled = readFileSync(join(ROOT, 'dist/LICENSES.txt'), 'utf8');
  const node = `Node.js ${runtime.version}\n\n${nodeLicenceOf(runtime, warn)}`;
  return [`reeve\n\n${own}`, bundled, node].join(LINE);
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
