import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { query, selected, status, type View } from '../data/state.ts';
import { Search, ViewChoice } from './filters.tsx';
import { useTopOnSearch } from './visible-rows.ts';

/** The number of rows that a list shows at first, and that each click on its "Show more" button adds. */
export const PAGE_SIZE = 50;

/** Selects the rows of all three lists. */
const ROWS = '.service, .setting-row';
const STEPS: Readonly<Record<string, number>> = { ArrowDown: 1, ArrowUp: -1 };

interface CatalogProps {
  readonly title: View;
  /** The placeholder of the search field. */
  readonly hint: string;
  readonly children: ComponentChildren;
}

/** The frame of a view that has a search field and a scrolling list. */
export function Catalog({ title, hint, children }: CatalogProps): JSX.Element {
  const name = title.toLowerCase();
  const list = useRef<HTMLDivElement>(null);
  useTopOnSearch(list);
  const rows = (): HTMLElement[] => [...(list.current?.querySelectorAll<HTMLElement>(ROWS) ?? [])];
  useEffect(() => {
    const move = (event: KeyboardEvent): void => {
      const step = STEPS[event.key];
      const from = rows().indexOf(event.target as HTMLElement);
      const next = step === undefined || from < 0 ? undefined : rows()[from + step];
      if (next === undefined) return;
      event.preventDefault();
      next.focus();
    };
    addEventListener('keydown', move);
    return () => removeEventListener('keydown', move);
  }, []);
  return (
    <section class={`roll plain ${name}`} aria-labelledby="catalog-title">
      <h2 class="hidden" id="catalog-title">
        {title}
      </h2>
      <div class="filters">
        <ViewChoice />
        <Search label={`Find ${name}`} placeholder={hint} enterList={() => rows()[0]?.focus()} />
      </div>
      <div class="catalog" ref={list}>
        {children}
      </div>
    </section>
  );
}

/** The notice that replaces a list if nothing matches the filters. `what` is a plural noun for the list's items. */
export function NoMatch({ what, total }: { what: string; total: number }): JSX.Element {
  const clear = (): void => {
    query.value = '';
    status.value = '';
  };
  return (
    <p class="nobody">
      No {what} match.{' '}
      <button type="button" onClick={clear}>
        Show all {total.toLocaleString('en')}
      </button>
    </p>
  );
}

export function More({ hidden, show }: { hidden: number; show: () => void }): JSX.Element | null {
  if (hidden <= 0) return null;
  return (
    <p class="more">
      {hidden.toLocaleString('en')} not shown.{' '}
      <button type="button" onClick={show}>
        Show more
      </button>
    </p>
  );
}

/** Shows a member's name. Clicking the name opens the member's details. */
export function MemberLink({ name }: { name: string }): JSX.Element {
  const open = (): void => {
    selected.value = name;
  };
  return (
    <button type="button" class="link" onClick={open}>
      {name}
    </button>
  );
}
