import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ahead, answer, headline, stale } from '../data/state.ts';
import { exactTimeOf } from '../model/format.ts';
import { ThemeButton } from './theme.tsx';

/** A headline with more characters than this uses a smaller font, to leave room for the lists. */
const LONG = 160;

export function Headline(): JSX.Element {
  const { problem, rest } = headline.value;
  return (
    <header class="top">
      <h1 class={`${problem ?? ''}${rest}`.length > LONG ? 'long' : undefined} data-stale={stale.value}>
        <span role="status">
          {problem !== undefined && <strong>{problem} </strong>}
          {rest}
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
