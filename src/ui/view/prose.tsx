import type { JSX } from 'preact';

/** A sentence of the agent; what it puts between backticks is to be typed. */
export function Prose({ text }: { text: string }): JSX.Element {
  return (
    <>{text.split('`').map((part, index) => (index % 2 === 1 ? <code key={index}>{part}</code> : part))}</>
  );
}
