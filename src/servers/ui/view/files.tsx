import type { JSX } from 'preact';
import type { PublicHandlerStatus, PublicRendererStatus, ShownRecord } from '../../../api/public-status.ts';
import { handlers, now, renderers } from '../data/state.ts';
import { countOf, sentence, timeOf } from '../model/format.ts';
import { Prose } from './prose.tsx';
import { StatusIcon } from './status-icon.tsx';

interface Line {
  readonly key: string;
  readonly name: string;
  readonly shape: string;
  readonly text: string;
  /** Messages that explain why the file or handler is held or failing. */
  readonly reasons: readonly string[];
}

/** Failed lines come first, and then held ones, because the list may be longer than its box. */
const rankOf = ({ shape }: Line): number => ['held', 'failed'].indexOf(shape);

/** Lists the rendered files and the handlers, with any guards that block a file or handler. */
export function Files(): JSX.Element {
  const files = (renderers.value ?? []).map(fileLine);
  const scripts = (handlers.value ?? []).map(handlerLine);
  const lines = [...files, ...scripts].sort((a, b) => rankOf(b) - rankOf(a));
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users scroll it with the arrow keys.
    <section class="files" tabIndex={0} aria-labelledby="files-title">
      <h2 id="files-title">Files and handlers</h2>
      {lines.length === 0 && (
        <p class="quiet">
          None yet. <code>reeve recipe list</code> lists ready-made configurations.
        </p>
      )}
      <ul>
        {lines.map(({ key, name, shape, text, reasons }) => (
          <li key={key}>
            <StatusIcon shape={shape} />
            <span>
              <b title={name}>{name}</b> <span class="quiet">{text}</span>
              {reasons.map((reason) => (
                <span key={reason} class="reason">
                  <Prose text={sentence(reason)} />
                </span>
              ))}
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}

function fileLine(record: PublicRendererStatus): Line {
  const { name, target, members, holds, last } = record;
  // Omit the member count while a guard blocks the render, because the count may not match the file's content.
  const count = holds.length > 0 ? '' : `${countOf(members, 'member')}, `;
  const when =
    last?.ok === true ? `${count}up to date at ${timeOf(Date.parse(last.at), now.value)}` : 'failed';
  const text = last === null ? 'not rendered since the agent started' : when;
  return { key: `renderer ${name}`, name: target, ...stateOf(record, 'file', text) };
}

function handlerLine(record: PublicHandlerStatus): Line {
  const { name, state, last } = record;
  const idle = state === 'running' ? 'running' : 'has not run yet';
  const text = last === null ? idle : `ran ${timeOf(Date.parse(last.at), now.value)}`;
  return {
    key: `handler ${name}`,
    name: record.module === undefined ? name : `${name} (module ${record.module})`,
    ...stateOf(record, 'event', text),
  };
}

/** Returns the state to display. Current problems take precedence over the last result. */
function stateOf(
  { name, state, holds, last }: ShownRecord,
  shape: string,
  text: string,
): Pick<Line, 'shape' | 'text' | 'reasons'> {
  if (holds.length > 0) return { shape: 'held', text: `held; ${text}`, reasons: holds };
  if (last?.ok !== false) return { shape, text, reasons: [] };
  const reason = `Failed ${timeOf(Date.parse(last.at), now.value)}. On the host, \`reeve ${shape === 'file' ? 'render -list' : 'handlers'}\` shows why ${name} failed.`;
  return {
    shape: 'failed',
    text: state === 'retrying' ? 'failed, retrying' : 'failed',
    reasons: [reason],
  };
}
