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

interface Component {
  readonly 'bom-ref': string;
  readonly name: string;
  readonly version: string;
  readonly [field: string]: unknown;
}

interface Sbom {
  readonly metadata: { readonly [field: string]: unknown };
  readonly components: readonly Component[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
  readonly [field: string]: unknown;
}

/** Builds a CycloneDX bill of materials: the installed production packages, Node.js and its components. */
export function billOfMaterials(runtime: Runtime, date: number): string {
  const words = ['sbom', '--sbom-format=cyclonedx', '--package-lock-only'];
  const all = JSON.parse(
    execFileSync('npm', words, { cwd: ROOT, encoding: 'utf8', maxBuffer: 1 << 26 }),
  ) as Sbom;
  const notices = readFileSync(join(ROOT, 'dist/LICENSES.txt'), 'utf8');
  const bundled = new Set(
    [...notices.matchAll(/^(\S+) (\d\S*) \(/gm)].map(([, name, version]) => `${name}@${version}`),
  );
  const packages = all.components.filter(({ name, version }) => bundled.has(`${name}@${version}`));
  const parts = JSON.parse(
    execFileSync(runtime.path, ['-p', 'JSON.stringify(process.versions)'], { encoding: 'utf8' }),
  ) as Readonly<Record<string, string>>;
  const node = Object.entries(parts)
    .filter(([name]) => name !== 'modules' && name !== 'napi')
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
  const components = [...packages.map(({ properties: _, scope: __, ...rest }) => rest), ...node];
  const digest = createHash('sha256').update(JSON.stringify(components)).digest('hex');
  const uuid = digest.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-5$3-8$4-$5');
  const bill = {
    ...all,
    serialNumber: `urn:uuid:${uuid}`,
    metadata: { ...all.metadata, timestamp: new Date(date * 1_000).toISOString() },
    components,
    dependencies: all.dependencies
      .filter(({ ref }) => components.some((each) => each['bom-ref'] === ref))
      .map(({ ref, dependsOn }) => ({
        ref,
        dependsOn: dependsOn.filter((one) => components.some((each) => each['bom-ref'] === one)),
      })),
  };
  return `${JSON.stringify(bill, null, 2)}\n`;
}
