// Builds the systemd drop-in that grants the access that a recipe needs and the unit lacks.

import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { UnitAccess } from '../system/systemd/unit-access.ts';
import { mergedUnit, readDropIns, readUnit, type UnitFile } from '../system/systemd/unit-files.ts';
import { DROP_IN_DIRECTORY, directiveLines } from '../system/systemd/unit-sandbox.ts';
import { type Choice, optionValues, serviceDirectives } from './options.ts';
import { realTarget } from './real-target.ts';
import type { Recipe } from './recipe.ts';

const HEADER = '# The recipe ';

/** Stands for a unit that is not installed yet. It gets every grant except allow lists, which would break an open unit. */
const UNKNOWN_UNIT = 'DynamicUser=yes';

export interface DropIn {
  readonly path: string;
  readonly what: 'drop-in';
  readonly text: string;
  /** The directives of the `[Service]` section. */
  readonly lines: readonly string[];
  /** The path that the drop-in makes writable, if any. */
  readonly opened: string | undefined;
  /**
   * The groups that were left out because no such groups exist. systemd refuses to start a unit with an
   * unknown group.
   */
  readonly missingGroups: readonly string[];
}

export interface DropInRequest {
  readonly recipe: Recipe;
  readonly name: string;
  readonly choice: Choice;
  readonly hasGroup: (name: string) => boolean;
  readonly unit: UnitAccess;
}

export function dropInPath(name: string): string {
  return join(DROP_IN_DIRECTORY, `${name}.conf`);
}

/** The access of the installed unit without any recipe's drop-in, so that no recipe depends on another. */
export function accessWithoutRecipes(dropIns: readonly UnitFile[] = readDropIns()): UnitAccess {
  const others = dropIns.filter(({ text }) => !text.startsWith(HEADER));
  return new UnitAccess(mergedUnit(readUnit()?.text ?? UNKNOWN_UNIT, others));
}

/** Returns undefined if the unit has all the access that the recipe needs. */
export function dropInOf({ recipe, name, choice, hasGroup, unit }: DropInRequest): DropIn | undefined {
  const target = optionValues(recipe, choice).get('target') ?? '';
  const written = target && realTarget(target);
  const opened = pathToOpen(recipe, written, unit);
  const directives = new Map<string, readonly string[]>();
  for (const [directive, values] of serviceDirectives(recipe, choice, groupOf(dirname(written))))
    directives.set(
      directive,
      values.filter((value) => unit.lacks(directive, value)),
    );
  const groups = directives.get('SupplementaryGroups') ?? [];
  const missingGroups = groups.filter((group) => !hasGroup(group));
  directives.set(
    'SupplementaryGroups',
    groups.filter((group) => !missingGroups.includes(group)),
  );
  // The leading '-' lets the service start even if the path is missing.
  if (opened !== undefined)
    directives.set('ReadWritePaths', [`-${opened}`, ...(directives.get('ReadWritePaths') ?? [])]);
  const lines = directiveLines(directives);
  if (lines.length === 0 && missingGroups.length === 0) return undefined;
  const purpose = opened === undefined ? 'needs this access' : `keeps ${target}`;
  const text = [`${HEADER}${recipe.name} ${purpose}.`, '[Service]', ...lines, ''].join('\n');
  return {
    path: dropInPath(name),
    what: 'drop-in',
    text,
    lines,
    opened,
    missingGroups,
  };
}

/**
 * Returns the ID of the group that owns a directory. A sandboxed service has no capabilities. To write to another
 * user's directory, the service must therefore be in the directory's group. Returns an empty string if the group is
 * root or the directory is inaccessible.
 */
function groupOf(directory: string): string {
  try {
    return String(statSync(directory).gid || '');
  } catch {
    return '';
  }
}

function pathToOpen({ writable }: Recipe, target: string, unit: UnitAccess): string | undefined {
  if (writable === 'nothing' || target === '') return undefined;
  const path = writable === 'file' ? target : dirname(target);
  return unit.lacks('ReadWritePaths', path) ? path : undefined;
}
