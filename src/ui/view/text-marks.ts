import { options } from 'preact';
import { escapeLineForTerminal } from '../../base/terminal-escape.ts';

/**
 * Shows marks of direction and control characters in names and tags of peers as escapes, wherever a text stands: one such mark
 * turns the rest of its line round, and makes two names look the same.
 */
export function showMarks(): void {
  const { vnode: before } = options;
  options.vnode = (node) => {
    // A text between tags is a node without a type.
    const text = node as { type: unknown; props: unknown };
    if (text.type === null && typeof text.props === 'string') text.props = escapeLineForTerminal(text.props);
    before?.(node);
  };
}
