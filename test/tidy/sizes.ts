import ts from 'typescript';
import { placeOf, type Source, walk } from './source.ts';

/** A backstop. The rule is that a file has one job. */
const MAX_CODE_LINES = 500;
const MAX_FUNCTION_LINES = 70;
/** The formatter sees to the width of code, and not to that of comments. */
const MAX_COMMENT_WIDTH = 132;

const COMMENT = /^\s*(?:\/?\*|\/\/)/;

/** Every file and function that is too long to be read at once, one line each. */
export function sizeViolations(sources: readonly Source[]): string[] {
  return sources.flatMap((source) => {
    const lines = source.ast.text.trimEnd().split('\n');
    // Comments do not count, so that the limit never argues for a cryptic one.
    const { length } = lines.filter((line) => !COMMENT.test(line));
    const found =
      length > MAX_CODE_LINES ? [`${source.path}: ${length} lines, the limit is ${MAX_CODE_LINES}`] : [];
    for (const [at, line] of lines.entries()) {
      if (line.length > MAX_COMMENT_WIDTH && COMMENT.test(line))
        found.push(`${source.path}:${at + 1}: a comment of ${line.length} characters`);
    }
    walk(source.ast, (node) => {
      if (!ts.isFunctionLike(node)) return;
      const size = linesOf(source, node);
      if (size <= MAX_FUNCTION_LINES) return;
      found.push(`${placeOf(source, node)}: a function of ${size} lines, the limit is ${MAX_FUNCTION_LINES}`);
    });
    return found;
  });
}

function linesOf(source: Source, node: ts.Node): number {
  const line = (position: number): number => source.ast.getLineAndCharacterOfPosition(position).line;
  return line(node.getEnd()) - line(node.getStart(source.ast)) + 1;
}
