// Liquid reads the literal 1.10 as the number 1.1, which is another version. This module rejects such literals.

import { type Token, TypeGuards, type Value } from 'liquidjs';
import { CodedError } from '../../../base/errors.ts';

/** The operands of these filters are quantities, as in `divided_by: 2.0`. */
const ARITHMETIC_FILTERS = ['plus', 'minus', 'times', 'divided_by', 'modulo', 'at_least', 'at_most'];
const ORDERING_OPERATORS = ['<', '<=', '>', '>='];

/**
 * Rejects a decimal literal that the parser changes, unless the change cannot matter.
 * @throws CodedError `ERR_TEMPLATE`
 */
export function refuseChangedDecimals({ initial: { postfix }, filters }: Value): void {
  const isCalculated = ARITHMETIC_FILTERS.includes(filters[0]?.name ?? '');
  const operands = isCalculated ? [] : postfix.filter((_token, at) => !isWholeBound(postfix, at));
  const args = filters.flatMap(({ name, args }) => (ARITHMETIC_FILTERS.includes(name) ? [] : args.flat()));
  for (const token of [...operands, ...args].filter(TypeGuards.isNumberToken)) {
    const text = token.getText();
    if (!text.includes('.') || text === String(token.content)) continue;
    const [line, column] = token.getPosition();
    throw new CodedError(
      'ERR_TEMPLATE',
      `${text} is read as the number ${token.content}, line:${line}, col:${column}; for a version, use quotes ("${text}"), and for a number, write ${token.content}`,
    );
  }
}

/** True for the 2.0 in `x >= 2.0` or `2.0 <= x`, which has the same order as a version and as a number. */
function isWholeBound(postfix: readonly Token[], at: number): boolean {
  const token = postfix[at];
  if (!TypeGuards.isNumberToken(token) || !Number.isInteger(token.content)) return false;
  const operator = postfix.slice(at + 1, at + 3).find(TypeGuards.isOperatorToken);
  return ORDERING_OPERATORS.includes(operator?.operator ?? '');
}
