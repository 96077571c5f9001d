import type { JSX, RefObject } from 'preact';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { rememberToken, tokenProblem } from '../data/api.ts';
import { answer, areProblemsStale, areServicesStale, link, now } from '../data/state.ts';
import { sentence, timeOf } from '../model/format.ts';
import { Prose } from './prose.tsx';
import { StatusIcon } from './status-icon.tsx';

/** Shows warnings at the top of the page if the displayed data may be unreliable. */
export function Notices(): JSX.Element {
  const { state, since, why = '' } = link.value;
  const box = useRef<HTMLDivElement>(null);
  usePublishedHeight(box);
  const lines = [...(answer.value?.warnings ?? [])];
  if (state === 'live' && areServicesStale.value)
    lines.push('Cannot load the services from the agent, so their health may be out of date. Retrying.');
  if (state === 'live' && areProblemsStale.value)
    lines.push('Cannot load the problems of the members, so they may be out of date. Retrying.');
  if (state === 'denied') lines.unshift(`Access denied: ${why}`);
  if ((state === 'locked' || state === 'denied') && since > 0)
    lines.unshift(
      `This agent has denied access since ${timeOf(since, now.value)}. The page shows the last data received.`,
    );
  if (state === 'lost') {
    const last =
      since === 0
        ? 'This agent is not responding.'
        : `This agent has not answered since ${timeOf(since, now.value)}. The page shows the last data received.`;
    lines.unshift(last);
  }
  return (
    <div class="notices" role="alert" ref={box}>
      {lines.map((line) => (
        <p key={line}>
          <StatusIcon shape="warning" />
          <span>
            <Prose text={sentence(line)} />
          </span>
        </p>
      ))}
      {state === 'locked' && <Lock />}
    </div>
  );
}

/** On a narrow screen, the notices stay at the top, and a member's panel begins at `--notices`. */
function usePublishedHeight(box: RefObject<HTMLElement | null>): void {
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const observer = new ResizeObserver(() =>
      document.documentElement.style.setProperty('--notices', `${element.offsetHeight}px`),
    );
    observer.observe(element);
    return () => observer.disconnect();
  }, [box]);
}

/** Prompts for the agent's access token. */
function Lock(): JSX.Element {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  const open = (event: SubmitEvent): void => {
    event.preventDefault();
    const token = new FormData(event.currentTarget as HTMLFormElement).get('token');
    rememberToken(String(token).trim());
    location.reload();
  };
  const problem = tokenProblem();
  return (
    <form onSubmit={open}>
      <label>
        Enter the access token of this agent{' '}
        <input
          ref={field}
          type="password"
          name="token"
          autocomplete="current-password"
          required
          aria-invalid={problem !== undefined}
        />
      </label>
      <button type="submit">Open</button>
      {problem !== undefined && <span class="problem">{problem}</span>}
    </form>
  );
}
