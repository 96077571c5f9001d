import { existsSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { pathsBelow, textOf } from './source.ts';

/** The suites that vitest.config.ts runs. */
const SUITES = ['unit', 'property', 'vectors', 'sim', 'contract', 'tidy', 'smoke', 'interop', 'e2e'];

/** What names a place to download from: a lockfile must install from wherever npm is told to. */
function downloadHosts(lockfile: string): string[] {
  return [...lockfile.matchAll(/"resolved"|https?:\/\/[^"]*\.tgz/g)].map(([match]) => match);
}

describe('the lockfile', () => {
  it('names no registry', () => {
    expect(downloadHosts(textOf('package-lock.json'))).toEqual([]);
    expect(textOf('.npmrc')).not.toMatch(/registry\s*=/);
  });

  it('would be caught naming one', () => {
    expect(downloadHosts('{"resolved": "x"}')).toHaveLength(1);
  });
});

describe('test files', () => {
  it('each lie in a suite that is run', () => {
    const stray = pathsBelow('test', '.test.ts').filter((path) => !SUITES.includes(path.split('/')[1] ?? ''));
    expect(stray).toEqual([]);
    const config = textOf('vitest.config.ts');
    for (const suite of SUITES) expect(config).toContain(`'${suite}'`);
  });

  it('against the real serf are called so', () => {
    const misnamed = pathsBelow('test/interop', '.test.ts').filter(
      (path) => !/\.interop(?:\.waiting)?\.test\.ts$/.test(path),
    );
    expect(misnamed).toEqual([]);
  });
});

describe('the readme', () => {
  it('names commands that exist', () => {
    const scripts: Record<string, string> = JSON.parse(textOf('package.json')).scripts;
    const named = [...textOf('README.md').matchAll(/\bnpm (?:run )?(start|test|[a-z:-]+)\b/g)].map(
      ([, name]) => name,
    );
    const builtIn = ['ci', 'install', 'link', 'install-link', 'pack'];
    expect(
      named.filter((name) => name !== undefined && !builtIn.includes(name) && !(name in scripts)),
    ).toEqual([]);
    expect(named).toContain('start');
    expect(named).toContain('test');
  });
});

describe.each(['bench', 'sim'])('npm run %s', (script) => {
  const table = textOf(`scripts/${script}.ts`);

  it('runs only files that exist', () => {
    const files = table.match(/(?<=')(?:test|scripts)\/[^']+/g) ?? [];
    expect(files).not.toEqual([]);
    expect(files.filter((file) => !existsSync(file))).toEqual([]);
  });

  it('has every name that the docs mention', () => {
    const docs = pathsBelow('docs', '.md').map(textOf).join('\n');
    const names = docs.match(new RegExp(`(?<=npm run ${script} -- )[a-z][a-z-]*`, 'g')) ?? [];
    expect(names).not.toEqual([]);
    expect(names.filter((name) => !new RegExp(`\n  '?${name}'?: \\{`).test(table))).toEqual([]);
  });
});

describe('the drain at shutdown', () => {
  it.each(['gunicorn.service', 'puma.service'])(
    'precedes the stop of %s, also without the generator',
    (unit) => {
      const lines = textOf('packaging/reeve-drain.service').match(/(?<=^After=).*/gm);
      expect(lines?.flatMap((line) => line.split(' '))).toContain(unit);
    },
  );
});

describe('the alert rules', () => {
  it('use no function that Prometheus 2.15 lacks', () => {
    const newer =
      /\b(?:(?:last|absent|present|mad)_over_time|clamp|sgn|group|limitk|sort_by_label) ?(?:\(|by\b)/;
    expect(textOf('packaging/prometheus/reeve.rules.yml')).not.toMatch(newer);
  });
});
