import { options } from 'preact';
import { escapeLineForTerminal } from '../../../base/terminal-escape.ts';

/**
 * Escapes bidirectional marks and control characters in all rendered text. A bidirectional mark in a peer's name or
 * tags can reverse the rest of the line and make two names look identical.
 */
export function showMarks(): void {
  const { vnode: before } = options;
  options.vnode = (node) => {
    // A text node has no type.
    const text = node as { type: unknown; props: unknown };
    if (text.type === null && typeof text.props === 'string') text.props = escapeLineForTerminal(text.props);
    before?.(node);
  };
}
