/**
 * Builds the CycloneDX bill of materials of a build. The bundled libraries are not dependencies of the published package,
 * so `npm audit` cannot see them.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './project.ts';

function component(type: string, [name = '', version, licence]: readonly string[]): object {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`;
  return { 'bom-ref': `${name}@${version}`, type, name, version, purl, licenses: [{ expression: licence }] };
}

/** @param notices the text of LICENSES.txt, which has a heading for each bundled package */
export function bundleSbom(notices: string): string {
  const own = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const headings = new Map(
    [...notices.matchAll(/^(\S+) (\d\S*) \((.*)\)$/gm)].map(([line, ...fields]) => [line, fields]),
  );
  const sbom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: component('application', [own.name, own.version, own.license]) },
    components: [...headings.values()].map((fields) => component('library', fields)),
  };
  return `${JSON.stringify(sbom, null, 2)}\n`;
}
