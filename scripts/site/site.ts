import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  addressOf,
  type Rendered,
  ROOT,
  relativePath,
  renderPage,
  type Section,
  type Source,
} from './markdown.ts';

/**
 * Builds the documentation as a static site that works offline: pages, one stylesheet, and a search index that is
 * loaded on first use. `docs/README.md` is the site's table of contents.
 */

const CONTENTS = 'docs/README.md';
/** The group of the table of contents whose pages are not part of the user's manual. */
const CONTRIBUTORS = 'For contributors';
const FOLDERS = ['docs', 'packaging', 'handlers-examples'];
const PACKAGES = 'node_modules';
const FONTS = {
  'text.woff2':
    '@fontsource-variable/atkinson-hyperlegible-next/files/atkinson-hyperlegible-next-latin-wght-normal.woff2',
  'code.woff2':
    '@fontsource-variable/atkinson-hyperlegible-mono/files/atkinson-hyperlegible-mono-latin-wght-normal.woff2',
};
const LICENCES = ['@fontsource-variable/atkinson-hyperlegible-next/LICENSE', 'minisearch/LICENSE.txt'];

/** A file of the site: its text, or the project file to copy. */
export type SiteFile = { readonly text: string } | { readonly copy: string };

/** Reads the Markdown source of every page in the site. */
export function sources(): readonly Source[] {
  const below = FOLDERS.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md'))
      .map((name) => `${folder}/${name}`),
  );
  const paths = ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', 'SECURITY.md', ...below.sort()];
  return paths.map((path) => ({ path, text: readFileSync(join(ROOT, path), 'utf8') }));
}

interface Entry {
  readonly title: string;
  readonly path: string;
}

/** Parses the table of contents into groups of pages. */
function contents(text: string): ReadonlyMap<string, readonly Entry[]> {
  const groups = new Map<string, Entry[]>();
  let group: Entry[] = [];
  for (const line of text.split('\n')) {
    const heading = /^## (.*)$/.exec(line)?.[1];
    if (heading !== undefined) {
      group = [];
      groups.set(heading, group);
    } else if (line.startsWith('| [')) {
      const [cell = ''] = line.split(' | ');
      for (const [, title = '', file = ''] of cell.matchAll(/\[([^\]]+)\]\(([^)]+)\)/g)) {
        group.push({ title, path: join('docs', file) });
      }
    }
  }
  return groups;
}

/** Builds all files of the site, keyed by their path in the site. */
export function siteFiles(pages: readonly Source[] = sources()): ReadonlyMap<string, SiteFile> {
  const titles = new Map(pages.map(({ path, text }) => [path, /^# (.*)$/m.exec(text)?.[1] ?? path]));
  const menu = contents(pages.find(({ path }) => path === CONTENTS)?.text ?? '');
  const files = new Map<string, SiteFile>();
  const found: unknown[] = [];
  for (const page of pages) {
    const rendered = renderPage(page, titles);
    const address = addressOf(page.path);
    files.set(address, { text: pageText(page.path, rendered, menu) });
    for (const file of rendered.files) files.set(file, { copy: join(ROOT, file) });
    const [{ title = page.path } = {}] = rendered.sections;
    const isManual = !menu.get(CONTRIBUTORS)?.some(({ path }) => path === page.path);
    for (const { title: heading, anchor, text } of rendered.sections) {
      const url = `${address}#${anchor}`;
      found.push({ id: found.length, page: title, title: heading, url, text, isManual });
    }
  }
  const packaged = (name: string): string => join(ROOT, PACKAGES, name);
  const search = readFileSync(packaged('minisearch/dist/umd/index.js'), 'utf8').replace(
    /\n\/\/# source.*/,
    '',
  );
  files.set('site/search.js', { text: `${search}\nwindow.reeveSections=${JSON.stringify(found)};\n` });
  for (const name of ['site.js', 'site.css'])
    files.set(`site/${name}`, { copy: join(ROOT, 'scripts/site', name) });
  for (const [name, file] of Object.entries(FONTS)) files.set(`site/${name}`, { copy: packaged(file) });
  const licences = LICENCES.map((name) => readFileSync(packaged(name), 'utf8'));
  files.set('site/LICENSES.txt', { text: licences.join(`\n${'-'.repeat(78)}\n\n`) });
  return files;
}

/** Writes the site into `folder`, replacing the folder's contents. */
export function writeSite(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  for (const [path, file] of siteFiles()) {
    const place = join(folder, path);
    mkdirSync(dirname(place), { recursive: true });
    if ('copy' in file) cpSync(file.copy, place);
    else writeFileSync(place, file.text);
  }
}

function pageText(
  path: string,
  { html, sections }: Rendered,
  menu: ReadonlyMap<string, readonly Entry[]>,
): string {
  const address = addressOf(path);
  const way = (to: string): string => relativePath(address, to);
  const title = sections[0]?.title ?? 'reeve';
  const groups = [...menu].map(([heading, entries]) => {
    const links = entries.map((entry) => {
      const here = entry.path === path ? ' aria-current="page"' : '';
      return `<li><a href="${way(addressOf(entry.path))}"${here}>${entry.title}</a></li>`;
    });
    return `<h2>${heading}</h2><ul>${links.join('')}</ul>`;
  });
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${title === 'reeve' ? title : `${escaped(title)} · reeve`}</title>
<link rel="stylesheet" href="${way('site/site.css')}">
<script defer src="${way('site/site.js')}" data-root="${way('index.html').replace(/index\.html$/, '')}"></script>
</head>
<body>
<a class="skip" href="#content">Skip to content</a>
<header>
<a class="home" href="${way('index.html')}">reeve</a>
<search><input type="search" placeholder="Search" aria-label="Search all pages" autocomplete="off"><ul hidden></ul></search>
<details><summary>All pages</summary></details>
</header>
<nav aria-label="All pages">${groups.join('')}</nav>
<main id="content">
${html}</main>
${partsOf(sections)}
</body>
</html>
`;
}

/** The outline shown next to a long page. */
function partsOf(sections: readonly Section[]): string {
  const parts = sections.filter(({ level }) => level === 2);
  if (parts.length < 3) return '';
  const links = parts.map(({ anchor, title }) => `<li><a href="#${anchor}">${escaped(title)}</a></li>`);
  return `<aside aria-label="On this page"><h2>On this page</h2><ul>${links.join('')}</ul></aside>`;
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;');
}
