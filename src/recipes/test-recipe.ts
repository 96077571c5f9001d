import { basename, join } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { unifiedDiff } from '../features/render/diff.ts';
import { checkFile, findProgram } from './checker.ts';
import { type Fixture, readFixtures, requiredFixtures } from './fixtures.ts';
import { type Choice, fragmentOf, installedPath, optionValues } from './options.ts';
import type { JsonObject, Recipe } from './recipe.ts';
import type { Installed } from './record.ts';
import {
  compareOutcome,
  masked,
  type Outcome,
  type RendererLoader,
  renderFixture,
  templateText,
  updateExpected,
} from './run-fixture.ts';
import { type HandlerLoader, runHandlerFixture } from './run-handler.ts';

/** Loads configuration fragments with the agent's own parser. */
export interface Loader {
  readonly renderer: RendererLoader;
  readonly handler: HandlerLoader;
}

export interface TestRequest {
  readonly recipe: Recipe;
  readonly load: Loader;
  readonly path: string | undefined;
  /**
   * True to overwrite the `.expected` files with the actual results instead of comparing the results with
   * those files.
   */
  readonly update?: boolean;
  /** True for a user's own recipe, which may omit required fixtures. */
  readonly isOwn?: boolean;
}

export interface FixtureReport {
  readonly fixture: string;
  readonly what: string;
  /** The problems that the test found; empty if the fixture passed. The first line of each entry is a summary. */
  readonly problems: readonly string[];
}

export interface TestReport {
  readonly name: string;
  /** The name of the source recipe if an installed copy was tested; otherwise undefined. */
  readonly installed: string | undefined;
  readonly ok: boolean;
  readonly fixtures: readonly FixtureReport[];
  /** The checker's result: how many files the checker accepted, or why the checker did not run. */
  readonly checker: { readonly status: 'accepted' | 'refused' | 'skipped' | 'none'; readonly text: string };
  /** The fixtures that this recipe lacks, compared with the bundled recipes. */
  readonly lacks: readonly string[];
  /**
   * The differences between an edited copy and the recipe. These differences are reported for information
   * only.
   */
  readonly differences: readonly string[];
  /** The command that updates the installed copy. Set if the copy came from an older version of the recipe. */
  readonly update?: string;
  /** The fixtures that fail with the outdated installed copy, but pass with the current version of the recipe. */
  readonly fixedByUpdate?: readonly FixtureReport[];
}

/** The configuration directory that tests substitute into recipes. Nothing is written there. */
const FAKE_CONFIG_DIR = '/etc/reeve';

interface FixtureRun {
  readonly outcome: Outcome;
  readonly problems: readonly string[];
}

/** Runs all fixtures of a recipe, and validates each result with the recipe's checker program. */
export async function testRecipe(request: TestRequest): Promise<TestReport> {
  const { recipe } = request;
  const run = (fixture: Fixture): FixtureRun => {
    const outcome = masked(fixture, asShipped(request, fixture, fixture.choice));
    if (request.update === true) updateExpected(fixture, outcome.bytes);
    return { outcome, problems: compareOutcome(fixture, outcome) };
  };
  const fixtures = readFixtures(recipe);
  const report = await tested(request, fixtures, run);
  const lacks = requiredFixtures(recipe).filter((name) => !fixtures.some((fixture) => fixture.name === name));
  const missing = (request.isOwn === true ? [] : lacks).map((name) => ({
    fixture: name,
    what: 'required of every recipe',
    problems: ['this fixture is missing'],
  }));
  return {
    ...report,
    name: recipe.name,
    installed: undefined,
    ok: report.ok && missing.length === 0,
    fixtures: [...report.fixtures, ...missing],
    lacks,
  };
}

/** An installed recipe with the current content of its files. */
export interface InstalledCopy extends Installed {
  readonly directory: string;
  readonly fragment: JsonObject;
  /** The template; empty for a handler. */
  readonly template: string;
}

/**
 * Runs the fixtures on an installed copy, using the copy's options and edits. The copy must render every fixture and
 * pass the checker. The copy's output must not list members that the recipe excludes. Other differences are
 * reported but do not fail the test.
 */
export async function testInstalled(request: TestRequest, copy: InstalledCopy): Promise<TestReport> {
  const { recipe } = request;
  if (copy.choice.learned?.has('adopted')) {
    // The fixtures lack the operator's section, so the copy's template generates a section around its server lines.
    const choice = { ...copy.choice, learned: undefined };
    return testInstalled(request, { ...copy, choice, fragment: fragmentOf({ ...copy, choice, recipe }) });
  }
  const differences: string[] = [];
  const run = (shipped: Fixture): FixtureRun => {
    const fixture = { ...withMarkersOf(copy, request, shipped), fillsSettings: true };
    const reference = asShipped(request, fixture, { ...copy.choice, tags: undefined }, copy);
    const outcome = asInstalled(request, fixture, copy);
    const name = `${copy.name} (${fixture.name})`;
    const texts = [reference, outcome].map((result) => masked(fixture, result).bytes.toString());
    const diff = unifiedDiff(name, texts[0], texts[1] ?? '');
    if (diff !== '') differences.push(diff);
    const listed = reference.leftOut.filter(
      (known) => !outcome.leftOut.some(({ name }) => name === known.name),
    );
    const problems = listed.map(
      ({ name, why }) => `it lists ${JSON.stringify(name)}, which the recipe leaves out: ${why}`,
    );
    return { outcome, problems };
  };
  const report = await tested(request, readFixtures(recipe), run);
  return { ...report, name: copy.name, installed: recipe.name, differences };
}

/**
 * Tests an unedited copy that was installed by an older version of the recipe. The copy passes if the current version
 * of the recipe passes with the same options. The copy itself may fail newer fixtures, because those fixtures cover
 * bugs that were fixed later.
 */
export async function testOutdated(request: TestRequest, copy: InstalledCopy): Promise<TestReport> {
  const { recipe } = request;
  const report = await testInstalled(request, copy);
  if (report.ok || recipe.renderer === undefined) return report;
  const fragment = fragmentOf({ ...copy, recipe });
  const updated = await testInstalled(request, { ...copy, fragment, template: templateText(recipe) });
  if (!updated.ok) return report;
  return {
    ...report,
    ok: true,
    fixtures: updated.fixtures,
    checker: updated.checker,
    fixedByUpdate: report.fixtures.filter(({ problems }) => problems.length > 0),
  };
}

/**
 * Rewrites the fixture's block markers to match a copy that was installed under another name. Otherwise the copy would
 * add a second block to the file.
 */
function withMarkersOf(copy: InstalledCopy, { recipe, load }: TestRequest, fixture: Fixture): Fixture {
  if (recipe.renderer === undefined || fixture.before === undefined) return fixture;
  const fragment = fragmentOf({ recipe, name: recipe.name, directory: FAKE_CONFIG_DIR, choice: copy.choice });
  const from = load.renderer(fragment, recipe.name).block;
  const to = load.renderer(copy.fragment, copy.name).block;
  if (from === undefined || to === undefined) return fixture;
  const before = fixture.before
    .toString('latin1')
    .replace(from.begin, () => to.begin)
    .replace(from.end, () => to.end);
  return { ...fixture, before: Buffer.from(before, 'latin1') };
}

/** Runs a fixture on the unmodified recipe with the given options. Managed blocks use the markers of `copy`. */
function asShipped(request: TestRequest, fixture: Fixture, choice: Choice, copy?: InstalledCopy): Outcome {
  const { recipe, load, path } = request;
  const fragment = fragmentOf({ recipe, name: recipe.name, directory: FAKE_CONFIG_DIR, choice });
  if (recipe.renderer !== undefined) {
    const spec = load.renderer(fragment, recipe.name);
    const block = copy === undefined ? spec.block : load.renderer(copy.fragment, copy.name).block;
    return renderFixture({ ...spec, block }, templateText(recipe), fixture);
  }
  const spec = load.handler(fragment, recipe.name);
  const files = new Map(
    [...recipe.files.values()].map((file) => [
      installedPath(FAKE_CONFIG_DIR, recipe.name, file),
      join(recipe.folder, file),
    ]),
  );
  const bytes = runHandlerFixture(
    { spec, target: targetOf(recipe, choice), files, path, stubDirectory: stubsOf(recipe) },
    fixture,
  );
  return { bytes, leftOut: [], held: false };
}

function asInstalled({ recipe, load, path }: TestRequest, fixture: Fixture, copy: InstalledCopy): Outcome {
  if (recipe.renderer !== undefined) {
    const installed = load.renderer(copy.fragment, copy.name);
    // Filter by the recipe's default tags, because the fixtures do not have the tags that the operator chose.
    const tags =
      copy.choice.tags === undefined ? installed.policy.filter.tags : shippedTags(recipe, load, copy);
    const filter = { ...installed.policy.filter, tags };
    return renderFixture({ ...installed, policy: { ...installed.policy, filter } }, copy.template, fixture);
  }
  const spec = load.handler(copy.fragment, copy.name);
  const paths = [...recipe.files.values()].map((file) => installedPath(copy.directory, copy.name, file));
  const files = new Map(paths.map((file) => [file, file]));
  return {
    bytes: runHandlerFixture(
      { spec, target: copy.target, files, path, stubDirectory: stubsOf(recipe) },
      fixture,
    ),
    leftOut: [],
    held: false,
  };
}

function shippedTags(recipe: Recipe, load: Loader, copy: InstalledCopy) {
  const choice = { values: copy.choice.values, tags: undefined };
  const fragment = fragmentOf({ recipe, name: recipe.name, directory: FAKE_CONFIG_DIR, choice });
  return load.renderer(fragment, recipe.name).policy.filter.tags;
}

/** Returns the folder of the stub programs. Stubs only record their calls, so a test does not change this host. */
function stubsOf({ folder }: Recipe): string {
  return join(folder, 'fixtures/bin');
}

function targetOf(recipe: Recipe, choice: Choice): string {
  return optionValues(recipe, choice).get('target') ?? '';
}

async function tested(
  { recipe, path }: TestRequest,
  fixtures: readonly Fixture[],
  run: (fixture: Fixture) => FixtureRun,
): Promise<Omit<TestReport, 'name' | 'installed'>> {
  const { checker } = recipe;
  const program = checker === undefined ? undefined : findProgram(checker.argv[0] ?? '', path);
  const reports: FixtureReport[] = [];
  let accepted = 0;
  let refused = 0;
  for (const fixture of fixtures) {
    const problems: string[] = [];
    try {
      const { outcome, problems: found } = run(fixture);
      problems.push(...found);
      // If a guard blocked the render and the file did not exist before, there is no file to check.
      const isThere = !outcome.held || fixture.before !== undefined;
      if (program !== undefined && isThere) {
        const name = basename(targetOf(recipe, fixture.choice)) || 'file';
        const checkError = await checkFile(recipe, name, outcome.bytes, path);
        if (checkError === undefined) accepted += 1;
        else {
          refused += 1;
          problems.push(checkError);
        }
      }
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      problems.push(messageOf(error));
    }
    reports.push({ fixture: fixture.name, what: fixture.what, problems });
  }
  return {
    ok: reports.every(({ problems }) => problems.length === 0),
    fixtures: reports,
    checker: verdict(recipe, program, accepted, refused),
    lacks: [],
    differences: [],
  };
}

function verdict(
  { checker, unchecked }: Recipe,
  program: string | undefined,
  accepted: number,
  refused: number,
): TestReport['checker'] {
  if (checker === undefined) return { status: 'none', text: unchecked };
  if (program === undefined) {
    return {
      status: 'skipped',
      text: `${checker.argv[0]} is not installed (Debian: apt-get install --no-install-recommends ${checker.package})`,
    };
  }
  const text = `${checker.argv[0]} accepted ${accepted} of ${accepted + refused} files`;
  return { status: refused === 0 ? 'accepted' : 'refused', text };
}

/**
 * Renders the fixtures `one` and `many` with the chosen options. This detects unusable option values before the recipe
 * is installed.
 * @throws CodedError
 */
export function tryOut(request: TestRequest, choice: Choice): void {
  for (const fixture of readFixtures(request.recipe)) {
    if (fixture.name === 'many' || fixture.name === 'one')
      asShipped(request, { ...fixture, fillsSettings: true }, choice);
  }
}
