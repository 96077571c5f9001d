import type { Locator, Page } from 'playwright-core';

/** Runs in the browser. It is a string because the tests are compiled without the types of the DOM. */
const FIND_PROBLEMS = `(() => {
  const problems = [];
  const all = (selector) => [...document.querySelectorAll(selector)].filter((each) => each.checkVisibility());
  for (const box of all('html, .catalog, .side section'))
    if (box.scrollWidth > box.clientWidth + 1) problems.push('overflows: ' + (box.className || 'page'));
  for (const cell of all('.service > *, .instance > *, .setting-row > *, .provided li > *, .chip')) {
    const { width, height } = cell.getBoundingClientRect();
    if (cell.textContent.length > 3 && width < 60 && height > 40) problems.push('squeezed: ' + cell.textContent);
  }
  for (const label of all('.duty'))
    if (label.getBoundingClientRect().right > label.closest('.row').querySelector('.state').getBoundingClientRect().left)
      problems.push('hidden: ' + label.textContent);
  const boxes = all('.site .label').map((label) => label.getBoundingClientRect());
  const overlap = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
  if (boxes.some((a) => boxes.some((b) => overlap(a, b)))) problems.push('site labels overlap');
  return problems;
})()`;

/** Lists the visible content that overflows its box, is squeezed into a narrow column, or is covered. */
export function layoutProblems(page: Page): Promise<string[]> {
  return page.evaluate<string[]>(FIND_PROBLEMS);
}

/** True if the middle of the element is in the window, and nothing covers it. */
export function isUncovered(target: Locator): Promise<boolean> {
  return target.evaluateAll(([element]) => {
    if (element === undefined) return false;
    const { x, y, width, height } = element.getBoundingClientRect();
    return element.contains(element.ownerDocument.elementFromPoint(x + width / 2, y + height / 2));
  });
}
