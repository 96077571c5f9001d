import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

/** Saves each result at once. Stryker's own reporters write at the end, so they lose a run that reaches the time limit. */
class LinesReporter {
  onMutantTested({ fileName, location, replacement, status }) {
    const result = { file: relative('.', fileName), ...location, replacement, status };
    appendFileSync(process.env.MUTATION_RESULTS, `${JSON.stringify(result)}\n`);
  }
}

export const strykerPlugins = [{ kind: 'Reporter', name: 'lines', injectableClass: LinesReporter }];
