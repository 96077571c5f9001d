import ts from 'typescript';
import { placeOf, type Source, walk } from './source.ts';

const MAX_CODE_LINES = 300;
/** A file that is mostly one or more literals is read by looking up, not from top to bottom. */
const MAX_TABLE_LINES = 400;
const MAX_FUNCTION_LINES = 70;
/** The formatter sees to the width of code, and not to that of comments. */
const MAX_COMMENT_WIDTH = 132;

/** Files whose one idea is longer. */
const LONGER: Readonly<Record<string, number>> = {
  /** All that decides whether to act now. */
  'src/policy/governor.ts': 330,
  /** One method for each command of the protocol. */
  'src/rpc/client/client.ts': 330,
  /** One method for each thing that a program can ask of its node. */
  'src/runtime/cluster.ts': 330,
  /** One connection from its handshake to its end. */
  'src/rpc/server/session.ts': 330,
  /** Everything that is done to a file, so that nobody does it otherwise. */
  'src/system/files.ts': 330,
  /** Where a file is, and who else has a say there. */
  'src/system/safe-path.ts': 330,
  /** One method for each thing that can be done to a world. */
  'src/sim/world/world.ts': 330,
  /** What a message, a state or a failure does to a member. */
  'src/serf/members/statuses.ts': 330,
  /** One method for each thing that can be asked of the gossip layer. */
  'src/swim/swim.ts': 330,
  /** What a claim does to a member of the gossip layer. */
  'src/swim/members/membership.ts': 330,
};

/** Every file and function that is too long to be read at once, one line each. */
export function sizeViolations(sources: readonly Source[]): string[] {
  return sources.flatMap((source) => {
    const lines = source.ast.text.trimEnd().split('\n');
    const { length } = lines;
    const limit = LONGER[source.path] ?? (isTable(source, length) ? MAX_TABLE_LINES : MAX_CODE_LINES);
    const found = length > limit ? [`${source.path}: ${length} lines, the limit is ${limit}`] : [];
    for (const [at, line] of lines.entries()) {
      if (line.length > MAX_COMMENT_WIDTH && /^\s*(?:\/?\*|\/\/)/.test(line))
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

/** True when more than half of a file's lines are the literals of its top-level constants. */
function isTable(source: Source, lines: number): boolean {
  let literal = 0;
  for (const statement of source.ast.statements) {
    if (!ts.isVariableStatement(statement)) continue;
    for (const { initializer } of statement.declarationList.declarations) {
      if (initializer !== undefined && isLiteral(initializer)) literal += linesOf(source, initializer);
    }
  }
  return literal * 2 > lines;
}

function isLiteral(node: ts.Expression): boolean {
  if (ts.isAsExpression(node) || ts.isSatisfiesExpression(node)) return isLiteral(node.expression);
  return ts.isObjectLiteralExpression(node) || ts.isArrayLiteralExpression(node);
}

function linesOf(source: Source, node: ts.Node): number {
  const line = (position: number): number => source.ast.getLineAndCharacterOfPosition(position).line;
  return line(node.getEnd()) - line(node.getStart(source.ast)) + 1;
}
