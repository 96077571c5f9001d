import type { JSX } from 'preact';

/** Each status has its own shape, so that color is never the only indicator. */
const SHAPES: Readonly<Record<string, string>> = {
  alive: 'M2.5 8a5.5 5.5 0 1 0 11 0a5.5 5.5 0 1 0-11 0z',
  failed: 'M3 5l2-2 3 3 3-3 2 2-3 3 3 3-2 2-3-3-3 3-2-2 3-3z',
  left: 'M2.5 8a5.5 5.5 0 1 0 11 0a5.5 5.5 0 1 0-11 0zm2 0a3.5 3.5 0 1 1 7 0a3.5 3.5 0 1 1-7 0z',
  leaving: 'M2.5 8a5.5 5.5 0 1 0 11 0a5.5 5.5 0 1 0-11 0zm5.5-3.5a3.5 3.5 0 1 1 0 7z',
  maintenance:
    'M10.6 1.4a4.1 4.1 0 0 0-3.9 5.4L1.7 11.8a1.75 1.75 0 0 0 2.5 2.5l5-5a4.1 4.1 0 0 0 5.2-5.2L11.9 6.6 9.4 4.1 11.9 1.6a4.1 4.1 0 0 0-1.3-.2z',
  failing: 'M5.1 1h5.8L15 5.1v5.8L10.9 15H5.1L1 10.9V5.1zM4 7v2h8V7z',
  warning: 'M8 1.8l6.6 12H1.4zM7 6v4h2V6zm0 5v1.5h2V11z',
  event: 'M8 2l6 6-6 6-6-6z',
  file: 'M3.5 2h6l3 3v9h-9z',
  held: 'M4 3h3v10H4zm5 0h3v10H9z',
  returned: 'M8 2l6 6.5h-4V14H6V8.5H2z',
  active: 'M4 2l9.5 6L4 14z',
  done: 'M1.5 8.6l1.8-1.8 3 3 6.4-6.6 1.8 1.8-8.2 8.4z',
  changed: 'M2.5 5h11v2.2h-11zm0 4h11v2.2h-11z',
};

export function StatusIcon({ shape }: { shape: string }): JSX.Element {
  return (
    <svg class={`symbol ${shape}`} viewBox="0 0 16 16" aria-hidden="true">
      <path fill-rule="evenodd" d={SHAPES[shape] ?? SHAPES['event']} />
    </svg>
  );
}
