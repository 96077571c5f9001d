import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import {
  failingServices,
  found,
  jobs,
  members,
  query,
  services,
  settings,
  showView,
  status,
  unstable,
  VIEWS,
  type View,
  view,
} from '../data/state.ts';
import { countByStatus } from '../model/members.ts';
import { isOut } from '../model/service-status.ts';
import { StatusIcon } from './status-icon.tsx';
import { TagChoice } from './tag-choice.tsx';

export function Filters({ enterList }: Pick<SearchProps, 'enterList'>): JSX.Element {
  return (
    <div class="filters">
      <ViewChoice />
      <Search label="Find members" placeholder="Name, address, role=web" enterList={enterList} />
      <TagChoice />
      <Statuses />
    </div>
  );
}

/** Switches between the lists. On a narrow screen, the tabs at the bottom replace these buttons. */
export function ViewChoice(): JSX.Element {
  const counts = {
    Members: members.value.length,
    Services: services.value.length,
    Jobs: jobs.value?.runs.length ?? 0,
    Settings: settings.value?.settings.length ?? 0,
  };
  const choose = (next: View): void => {
    showView(next);
    // Each list has its own copy of these buttons. The new list's buttons exist only after the next render.
    setTimeout(() => document.querySelector<HTMLElement>('.views [aria-pressed="true"]')?.focus());
  };
  return (
    <fieldset class="choices views">
      <legend class="hidden">View</legend>
      {VIEWS.map((each) => (
        <button key={each} type="button" aria-pressed={view.value === each} onClick={() => choose(each)}>
          {each} <span class="count">{counts[each].toLocaleString('en')}</span>
        </button>
      ))}
    </fieldset>
  );
}

interface SearchProps {
  readonly label: string;
  readonly placeholder: string;
  /** Focuses the first match, if there is one. */
  readonly enterList: () => void;
}

/** The search field. Pressing `/` focuses the field, and Enter or ArrowDown moves on to the matches. */
export function Search({ label, placeholder, enterList }: SearchProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement)
        return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <input
      ref={input}
      type="search"
      name="find"
      placeholder={placeholder}
      aria-label={label}
      aria-keyshortcuts="/"
      autocomplete="off"
      spellcheck={false}
      value={query.value}
      onKeyDown={(event) => {
        if (event.isComposing || (event.key !== 'Enter' && event.key !== 'ArrowDown')) return;
        event.preventDefault();
        enterList();
      }}
      onInput={({ currentTarget }) => {
        query.value = currentTarget.value;
      }}
    />
  );
}

const STATUSES = ['failed', 'alive', 'leaving', 'stopped', 'left'];

function Statuses(): JSX.Element {
  const counts = countByStatus(found.value);
  const choices = [
    { value: '', label: 'All', count: found.value.length },
    ...STATUSES.filter((value) => counts.has(value) || status.value === value).map((value) => ({
      value,
      label: value.charAt(0).toUpperCase() + value.slice(1),
      count: counts.get(value) ?? 0,
    })),
  ];
  const out = found.value.filter(isOut).length;
  if (out > 0 || status.value === 'out') choices.push({ value: 'out', label: 'Out of service', count: out });
  const failing = found.value.filter(({ name }) => failingServices.value.has(name)).length;
  if (failing > 0 || status.value === 'service-failing') {
    choices.push({ value: 'service-failing', label: 'Service fails', count: failing });
  }
  const lately = found.value.filter(({ name }) => unstable.value.has(name)).length;
  if (lately > 0 || status.value === 'troubled') {
    choices.push({ value: 'troubled', label: 'Failed lately', count: lately });
  }
  return (
    <fieldset class="choices">
      <legend class="hidden">Status</legend>
      {choices.map(({ value, label, count }) => (
        <button
          key={value}
          type="button"
          aria-pressed={status.value === value}
          onClick={() => {
            status.value = value;
          }}
        >
          {STATUSES.includes(value) && <StatusIcon shape={value === 'stopped' ? 'left' : value} />}
          {label} <span class="count">{count.toLocaleString('en')}</span>
        </button>
      ))}
    </fieldset>
  );
}
