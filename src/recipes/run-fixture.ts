import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import type { LeftOut } from '../api/renderers.ts';
import { CodedError } from '../base/errors.ts';
import { unifiedDiff } from '../features/render/diff.ts';
import { compose, holdsContent } from '../features/render/file/compose.ts';
import type { RendererSpec } from '../features/render/spec.ts';
import { compileTemplate } from '../features/render/template/template.ts';
import { inputEntries, select } from '../view-policy/view.ts';
import { recipeText } from './files.ts';
import type { Fixture } from './fixtures.ts';
import type { JsonObject, Recipe } from './recipe.ts';

/** Loads the renderer `name` from a configuration fragment, as an agent would. */
export type RendererLoader = (fragment: JsonObject, name: string) => RendererSpec;

export interface Outcome {
  readonly bytes: Buffer;
  readonly leftOut: readonly LeftOut[];
  readonly held: boolean;
}

/**
 * Renders a fixture as an agent would. Only the guards `allow_empty` and `min_members` apply.
 * @throws CodedError if the template or the block is invalid
 */
export function renderFixture(spec: RendererSpec, text: string, given: Fixture): Outcome {
  const template = compileTemplate(basename(spec.template), text);
  const fixture = given.fillsSettings ? withSettings(given, template.settingKeys(spec.vars) ?? []) : given;
  const view = select(fixture.members, spec.policy.filter, fixture.self.name, fixture.services);
  const { members, leftOut } = view;
  const present = fixture.before;
  const { allowEmpty, minMembers } = spec.policy.guards;
  const isEmptied = members.length === 0 && !allowEmpty && holdsContent(spec, present);
  if (isEmptied || members.length < minMembers) {
    return { bytes: present ?? Buffer.alloc(0), leftOut, held: true };
  }
  const composed = compose({
    spec,
    template,
    self: fixture.self,
    members: inputEntries(view, template),
    settings: fixture.settings,
    present,
  });
  return { bytes: composed.bytes, leftOut: [...leftOut, ...composed.leftOut], held: false };
}

/**
 * Adds a sample value for each setting in `keys` that the fixture lacks. Each member also gets a tag with the setting's
 * name and sample value, so that a blue/green switch selects all members.
 */
function withSettings(fixture: Fixture, keys: readonly string[]): Fixture {
  const samples = keys.filter((key) => !fixture.settings.has(key)).map((key) => [key, '1'] as const);
  return {
    ...fixture,
    settings: new Map([...fixture.settings, ...samples]),
    members: fixture.members.map((member) => ({ ...member, tags: new Map([...member.tags, ...samples]) })),
  };
}

/** Replaces the parts of the outcome that differ between runs with `…`. */
export function masked({ mask }: Fixture, outcome: Outcome): Outcome {
  if (mask === undefined) return outcome;
  return { ...outcome, bytes: Buffer.from(outcome.bytes.toString().replace(mask, '…')) };
}

export function compareOutcome(fixture: Fixture, outcome: Outcome): readonly string[] {
  const problems: string[] = [];
  if (outcome.held !== fixture.held) {
    problems.push(
      outcome.held
        ? 'a guard unexpectedly held the update'
        : 'expected a guard to hold the update, but none did',
    );
  }
  problems.push(...leftOutProblems(fixture, outcome.leftOut));
  if (!existsSync(fixture.expectedPath)) {
    problems.push(
      `there is no ${basename(fixture.expectedPath)}; run 'recipe test -update' to create the file, and then review it`,
    );
    return problems;
  }
  const expected = readFileSync(fixture.expectedPath);
  if (!expected.equals(outcome.bytes)) {
    problems.push(unifiedDiff(basename(fixture.expectedPath), expected.toString(), outcome.bytes.toString()));
  }
  return problems;
}

function leftOutProblems({ leftOut: expected }: Fixture, leftOut: readonly LeftOut[]): readonly string[] {
  const problems: string[] = [];
  for (const { name, why } of leftOut) {
    const part = expected.get(name);
    if (part === undefined) problems.push(`${JSON.stringify(name)} is unexpectedly left out: ${why}`);
    else if (!why.includes(part)) {
      problems.push(
        `${JSON.stringify(name)} is left out for an unexpected reason: ${why} (expected: ${part})`,
      );
    }
  }
  for (const name of expected.keys()) {
    if (!leftOut.some((omission) => omission.name === name))
      problems.push(`${JSON.stringify(name)} is not left out`);
  }
  return problems;
}

export function templateText(recipe: Recipe): string {
  const file = recipe.files.get('template');
  if (file === undefined)
    throw new CodedError('ERR_RECIPE', `recipe ${recipe.name}: 'files' has no 'template'`);
  return recipeText(recipe, file);
}

/** Writes the result to the fixture's `.expected` file. The recipe's author should then review that file. */
export function updateExpected(fixture: Fixture, bytes: Uint8Array): void {
  writeFileSync(fixture.expectedPath, bytes);
}
