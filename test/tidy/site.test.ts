import { existsSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { runInNewContext } from 'node:vm';
import MiniSearch from 'minisearch';
import { describe, expect, it } from 'vitest';
import { addressOf } from '../../scripts/site/markdown.ts';
import { siteFiles, sources } from '../../scripts/site/site.ts';

const PAGES = sources();
const FILES = siteFiles(PAGES);

function textOf(path: string): string {
  const file = FILES.get(path);
  return file !== undefined && 'text' in file ? file.text : '';
}

describe('the site of the documentation', () => {
  it('has no link that leads nowhere, and loads nothing from elsewhere', () => {
    const dead = [...FILES.keys()]
      .filter((path) => path.endsWith('.html'))
      .flatMap((path) =>
        [...textOf(path).matchAll(/\s(href|src)="([^"]*)"/g)].flatMap(([, kind, link = '']) => {
          if (/^[a-z]+:/.test(link)) return kind === 'src' ? [`${path} loads ${link}`] : [];
          const [file = '', anchor] = link.split('#');
          const target = file === '' ? path : posix.join(posix.dirname(path), file);
          const isThere =
            FILES.has(target) &&
            (anchor === undefined || textOf(target).includes(`id="${decodeURI(anchor)}"`));
          return isThere ? [] : [`${path}: ${link}`];
        }),
      );
    expect(dead).toEqual([]);
    const copies = [...FILES.values()].flatMap((file) => ('copy' in file ? [file.copy] : []));
    expect(copies.filter((path) => !existsSync(path))).toEqual([]);
  });

  it('names every page of docs/ in its menu', () => {
    const menu = /<nav[\s\S]*<\/nav>/.exec(textOf('docs/index.html'))?.[0] ?? '';
    const missing = PAGES.map(({ path }) => path)
      .filter((path) => path.startsWith('docs/') && path !== 'docs/README.md')
      .filter((path) => !menu.includes(`"${posix.relative('docs', addressOf(path))}"`));
    expect(missing).toEqual([]);
  });

  it('finds every page by its words', () => {
    for (const { path } of PAGES) expect(textOf('site/search.js')).toContain(`"url":"${addressOf(path)}#`);
  });
});

/** Runs the site's own search script against a minimal DOM, and returns its search function. */
function searchFunction(): (words: string) => Promise<{ url: string }[]> {
  const element = { addEventListener() {} };
  const window = {};
  runInNewContext(textOf('site/search.js'), { window });
  const document = {
    ...element,
    currentScript: { dataset: { root: '' } },
    querySelector: () => element,
    createElement: () => ({}),
    head: { append: (script: { onload(): void }) => script.onload() },
  };
  const script = readFileSync(new URL('../../scripts/site/site.js', import.meta.url), 'utf8');
  return runInNewContext(`${script}\nfind`, { window, document, MiniSearch });
}

describe('the search of the site', () => {
  const find = searchFunction();

  it.each([
    ['failure detection', 'failure-detection'],
    ['failover', 'virtual-ip'],
    ['leader election', 'duties'],
    ['split brain', 'duties'],
    ['health check', 'health'],
    ['drain', 'health'],
    ['rolling upgrade', 'upgrade'],
    ['key rotation', 'encryption'],
    ['firewall ports', 'network'],
    ['cloud auto-join', 'hosts'],
    ['Prometheus', 'monitoring'],
    ['rollback', 'upgrade'],
  ])('answers "%s" with the page %s first', async (words, page) => {
    const [first] = await find(words);
    expect(first.url.split('#')[0]).toBe(addressOf(`docs/${page}.md`));
  });

  it.each(['PaxosLease', 'Lifeguard', 'simulation'])(
    'lists the manual before the pages for contributors when asked for "%s"',
    async (words) => {
      const forContributors = /^(CONTRIBUTING|docs\/(contributing|protocol|evaluation|dependencies))/;
      const kinds = (await find(words)).map(({ url }) => (forContributors.test(url) ? 'c' : 'm'));
      expect(kinds.join('')).toMatch(/^m+c+$/);
    },
  );
});
