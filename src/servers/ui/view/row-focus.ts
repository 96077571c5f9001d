import type { RefObject } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { VisibleRows } from './visible-rows.ts';

/**
 * Returns a function that focuses a row. A row outside the viewport gets the focus as soon as the row has
 * been rendered.
 */
export function useRowFocus(box: RefObject<HTMLElement | null>): (index: number) => void {
  const wanted = useRef<number | undefined>(undefined);
  const focusIfRendered = (): void => {
    if (wanted.current === undefined) return;
    const row = box.current?.querySelector<HTMLElement>(`[data-row="${wanted.current}"]`);
    if (!row) return;
    wanted.current = undefined;
    row.focus({ preventScroll: true });
  };
  useLayoutEffect(focusIfRendered);
  return (index) => {
    wanted.current = index;
    focusIfRendered();
  };
}

/**
 * Keeps the focus on a row that moves, for example because its member has failed. A browser drops the focus of an
 * element that changes its place in the document. The list follows the row if the keyboard has focused it, and it was in view.
 */
export function useKeptFocus(box: RefObject<HTMLElement | null>, { first, last, reveal }: VisibleRows): void {
  // These values are read before the document changes.
  const row = [...(box.current?.querySelectorAll<HTMLElement>('.row') ?? [])].find(
    (each) => each === document.activeElement,
  );
  const index = Number(row?.dataset['row']);
  const isFollowed = row?.matches(':focus-visible') === true && index >= first && index < last;
  useLayoutEffect(() => {
    if (!row?.isConnected) return;
    if (document.activeElement === document.body) row.focus({ preventScroll: true });
    const next = Number(row.dataset['row']);
    if (isFollowed && next !== index) reveal(next);
  });
}
