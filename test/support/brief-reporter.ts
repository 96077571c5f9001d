import {
  DefaultReporter,
  type TestCase,
  type TestModule,
  type TestModuleState,
  type TestSpecification,
} from 'vitest/node';

const PROGRESS_LINES = 5;

/** The default reporter without its lines for files and tests that pass. */
export class BriefReporter extends DefaultReporter {
  #total = 0;
  #done = 0;

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    this.#total = files.length;
    this.#done = 0;
  }

  protected override printTestModule(module: TestModule): void {
    if (module.state() === 'failed') super.printTestModule(module);
  }

  protected override printTestCase(state: TestModuleState, test: TestCase): void {
    if (test.result().state === 'failed') super.printTestCase(state, test);
  }

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module);
    this.#done += 1;
    // On a terminal, the default reporter shows the progress in place.
    if (!this.isTTY && this.#done % Math.ceil(this.#total / PROGRESS_LINES) === 0)
      this.log(`   Progress  ${this.#done} of ${this.#total} files`);
  }
}
