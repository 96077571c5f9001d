/* Implements the site search and the menu for narrow screens. Both features work from local files, without a server. */
const root = document.currentScript.dataset.root;
const input = document.querySelector('search input');
const list = document.querySelector('search ul');
const menu = document.querySelector('header details');
const MAX_RESULTS = 12;
let index;

menu.addEventListener('toggle', () => document.body.classList.toggle('menu', menu.open));

/** Weights search results, so that the pages in docs/ rank above the READMEs and the changelog. */
function boostDocument(_id, _term, { url }) {
  return url.startsWith('docs/') ? 1 : 0.5;
}

/** Loads the search index on first use. */
function load() {
  if (index !== undefined) return index;
  index = new Promise((resolve) => {
    const script = document.createElement('script');
    script.src = `${root}site/search.js`;
    script.onload = () => {
      const engine = new MiniSearch({
        fields: ['title', 'page', 'text'],
        storeFields: ['title', 'page', 'url', 'isManual'],
        searchOptions: {
          prefix: true,
          fuzzy: 0.15,
          combineWith: 'AND',
          boost: { title: 4, page: 2 },
          boostDocument,
        },
      });
      engine.addAll(window.reeveSections);
      resolve(engine);
    };
    document.head.append(script);
  });
  return index;
}

/** Most readers are operators, so results from the user's manual come before those from the pages for contributors. */
async function find(words) {
  const engine = await load();
  return engine.search(words).sort((a, b) => b.isManual - a.isManual);
}

async function search() {
  const words = input.value.trim();
  const found = (await find(words)).slice(0, MAX_RESULTS);
  if (words !== input.value.trim()) return;
  list.replaceChildren(
    ...found.map(({ title, page, url }) => {
      const item = document.createElement('li');
      const link = document.createElement('a');
      link.href = root + url;
      link.textContent = title;
      if (page !== title) {
        const where = document.createElement('small');
        where.textContent = page;
        link.append(where);
      }
      item.append(link);
      return item;
    }),
  );
  if (words !== '' && found.length === 0) {
    const none = document.createElement('li');
    none.textContent = 'Nothing found';
    list.append(none);
  }
  list.hidden = words === '';
}

input.addEventListener('focus', load);
input.addEventListener('input', search);
document.addEventListener('keydown', (event) => {
  if (event.key === 'Escape') list.hidden = true;
  const links = [...list.querySelectorAll('a')];
  const at = links.indexOf(document.activeElement);
  if (event.key === '/' && !/^(INPUT|TEXTAREA)$/.test(document.activeElement.tagName)) {
    event.preventDefault();
    input.focus();
  } else if (!list.hidden && (event.key === 'ArrowDown' || event.key === 'ArrowUp')) {
    event.preventDefault();
    (links[at + (event.key === 'ArrowDown' ? 1 : -1)] ?? input).focus();
  } else if (event.key === 'Enter' && document.activeElement === input) links[0]?.click();
});
document.addEventListener('click', (event) => {
  if (!event.target.closest('search') || event.target.closest('search a')) list.hidden = true;
});
