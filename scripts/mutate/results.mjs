import { existsSync, readFileSync } from 'node:fs';

/** The mutant's position in the syntax of Stryker's `mutate` option, which counts columns from 0. */
export const rangeOf = ({ file, start, end }) =>
  `${file}:${start.line}:${start.column - 1}-${end.line}:${end.column - 1}`;

export const survived = ({ status }) => status === 'Survived' || status === 'NoCoverage';
const detected = ({ status }) => status === 'Killed' || status === 'Timeout';

/** One result for each tested mutant, in source order. A detection takes precedence, because a rerun may use other tests. */
export function readResults(path) {
  if (!existsSync(path)) return [];
  const results = readFileSync(path, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
  const ranked = [...results.filter(survived), ...results.filter(detected)];
  return [
    ...new Map(ranked.map((result) => [`${rangeOf(result)} ${result.replacement}`, result])).values(),
  ].sort((a, b) => a.file.localeCompare(b.file) || a.start.line - b.start.line);
}

/** One line for each survivor, and then the score. */
export function summary(results) {
  const lines = results.filter(survived).map(({ file, start, end, replacement }) => {
    const line = readFileSync(file, 'utf8').split('\n')[start.line - 1] ?? '';
    const original = line.slice(start.column - 1, end.line === start.line ? end.column - 1 : undefined);
    return `${file}:${start.line}  ${original}  ->  ${replacement.replace(/\s+/g, ' ')}`;
  });
  const count = results.filter(detected).length;
  const timeouts = results.filter(({ status }) => status === 'Timeout').length;
  const score = ((100 * count) / results.length).toFixed(1);
  return [
    ...lines,
    `The tests detected ${count} of ${results.length} mutants (${score} %), ${timeouts} by timeout.`,
  ].join('\n');
}
