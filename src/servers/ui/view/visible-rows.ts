import type { RefObject } from 'preact';
import { useCallback, useLayoutEffect, useState } from 'preact/hooks';
import { NARROW_SCREEN, query, status } from '../data/state.ts';

/** The number of extra rows rendered outside the viewport, so that no blank rows appear during scrolling. */
const BEYOND = 8;

/**
 * The minimum and maximum row height in pixels. Rows must be tall enough to click, and short enough that they still
 * look like a list.
 */
const MIN_ROW_HEIGHT = 26;
const MAX_ROW_HEIGHT = 52;
/** The row height on narrow screens. A row holds three lines of text and is large enough to tap. */
const NARROW = 72;
/** The minimum height on screens on which the tags have their own line, as in `narrow.css`. */
const MIN_TWO_LINE_HEIGHT = 44;
const TWO_LINE_SCREEN = '(max-width: 1279px)';

export interface VisibleRows {
  readonly first: number;
  readonly last: number;
  readonly height: number;
  readonly reveal: (index: number) => void;
}

function rowHeight(available: number): number {
  if (matchMedia(NARROW_SCREEN).matches) return NARROW;
  const min = matchMedia(TWO_LINE_SCREEN).matches ? MIN_TWO_LINE_HEIGHT : MIN_ROW_HEIGHT;
  return Math.round(Math.min(MAX_ROW_HEIGHT, Math.max(min, available)));
}

/** Scrolls to the first matches whenever the filters change. */
export function useTopOnSearch(box: RefObject<HTMLElement | null>): void {
  useLayoutEffect(() => {
    box.current?.scrollTo({ top: 0 });
    // On a narrow screen, the page scrolls instead of the box.
    if ((box.current?.getBoundingClientRect().top ?? 0) < uncovered().top) scrollTo({ top: 0 });
  }, [box, query.value, status.value]);
}

/** Returns the part of the window between the notices and the tabs, which stay in view on a narrow screen. */
function uncovered(): { top: number; bottom: number } {
  const heightOf = (selector: string): number => document.querySelector(selector)?.clientHeight ?? 0;
  return { top: heightOf('.notices'), bottom: innerHeight - heightOf('.tabs') };
}

/**
 * Computes which rows of a long list are visible. On wide screens, the list scrolls within its box. On narrow screens,
 * the list scrolls with the page. Small clusters get taller rows, which are readable from a distance.
 */
export function useVisibleRows(box: RefObject<HTMLElement | null>, count: number): VisibleRows {
  const [view, setView] = useState({ first: 0, last: Math.min(count, 40), height: MIN_ROW_HEIGHT });
  useLayoutEffect(() => {
    const measure = (): void => {
      const element = box.current;
      const list = element?.querySelector('ul');
      if (element === null || !list) return;
      const height = rowHeight(element.clientHeight / count);
      const { top, bottom } = element.getBoundingClientRect();
      const start = list.getBoundingClientRect().top;
      const first = Math.max(0, Math.floor((Math.max(0, top) - start) / height) - BEYOND);
      const last = Math.min(count, Math.ceil((Math.min(innerHeight, bottom) - start) / height) + BEYOND);
      setView((before) =>
        before.first === first && before.last === last && before.height === height
          ? before
          : { first, last: Math.max(first, last), height },
      );
    };
    measure();
    const observer = new ResizeObserver(measure);
    if (box.current !== null) observer.observe(box.current);
    // Use the capture phase, because either the box or the page may scroll.
    document.addEventListener('scroll', measure, { capture: true, passive: true });
    return () => {
      observer.disconnect();
      document.removeEventListener('scroll', measure, { capture: true });
    };
  }, [box, count]);
  const reveal = useCallback(
    (index: number): void => {
      const element = box.current;
      const list = element?.querySelector('ul');
      if (element === null || !list) return;
      const { top, bottom } = element.getBoundingClientRect();
      const at = list.getBoundingClientRect().top + index * view.height;
      const above = at - Math.max(uncovered().top, top);
      const below = at + view.height - Math.min(uncovered().bottom, bottom);
      const by = above < 0 ? above : Math.max(0, below);
      const scroller = element.scrollHeight > element.clientHeight + 1 ? element : window;
      scroller.scrollBy({ top: by, behavior: 'instant' });
    },
    [box, view.height],
  );
  return { ...view, last: Math.min(view.last, count), reveal };
}
