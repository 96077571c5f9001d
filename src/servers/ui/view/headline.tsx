import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { escapeLineForTerminal } from '../../../base/terminal-escape.ts';
import { ahead, answer, diagnosis, link, members, services, stale } from '../data/state.ts';
import { exactTimeOf } from '../model/format.ts';
import { headlineOf } from '../model/headline.ts';
import { ThemeButton } from './theme.tsx';

/** A headline with more characters than this uses a smaller font, to leave room for the lists. */
const LONG = 160;

function noDataText(): string {
  return link.value.state === 'starting' ? 'Connecting to the agent…' : 'No data yet.';
}

export function Headline(): JSX.Element {
  const { problem, rest } = headlineOf(diagnosis.value, members.value, services.value);
  const isKnown = answer.value !== undefined;
  const isStale = stale.value;
  useEffect(() => {
    // The tab title must not present stale data as current.
    const text = isStale ? 'Out of date.' : (problem ?? rest);
    document.title = isKnown ? escapeLineForTerminal(`${text} ${answer.value?.node} · reeve`) : 'reeve';
    const icons = document.getElementById('page')?.dataset;
    const icon = problem === undefined && !isStale ? icons?.['well'] : icons?.['trouble'];
    if (icon !== undefined) document.querySelector('link[rel="icon"]')?.setAttribute('href', icon);
  }, [problem, rest, isKnown, isStale]);
  return (
    <header class="top">
      <h1 class={`${problem ?? ''}${rest}`.length > LONG ? 'long' : undefined} data-stale={isStale}>
        <span role="status">
          {isKnown && problem !== undefined && <strong>{problem} </strong>}
          {isKnown ? rest : noDataText()}
        </span>
      </h1>
      <p class="seen">
        {answer.value !== undefined && (
          <span>
            seen by <b>{answer.value.node}</b>
          </span>
        )}
        <Clock />
        <ThemeButton />
      </p>
    </header>
  );
}

/**
 * Shows the agent's time, which the UI uses everywhere. The clock ticks every second to show that the page is not
 * frozen.
 */
function Clock(): JSX.Element {
  const [here, setHere] = useState(() => Date.now());
  useEffect(() => {
    const timer = setInterval(() => setHere(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  const time = here + ahead.value;
  return (
    <time class="clock" dateTime={new Date(time).toISOString()}>
      {exactTimeOf(time)}
    </time>
  );
}
