import type { JSX } from 'preact';

/** Renders a message from the agent, with text in backticks formatted as code. */
export function Prose({ text }: { text: string }): JSX.Element {
  return (
    <>{text.split('`').map((part, index) => (index % 2 === 1 ? <code key={index}>{part}</code> : part))}</>
  );
}
