import type { Reporter, TestSpecification } from 'vitest/node';

const MAX_LINES = 8;

/** Prints a few lines of progress, because the `minimal` reporter prints nothing while tests pass. */
export class ProgressReporter implements Reporter {
  #total = 0;
  #done = 0;

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#total = files.length;
    this.#done = 0;
    process.stdout.write(`   Progress  0 of ${this.#total} files\n`);
  }

  onTestModuleEnd(): void {
    this.#done += 1;
    if (this.#done % Math.ceil(this.#total / MAX_LINES) === 0)
      process.stdout.write(`   Progress  ${this.#done} of ${this.#total} files\n`);
  }
}
