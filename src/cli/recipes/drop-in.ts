import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  DROP_IN_DIRECTORY,
  directiveLines,
  isWithin,
  UNIT_DIRECTORIES,
} from '../../system/systemd/unit-sandbox.ts';
import { type Choice, optionValues, serviceDirectives } from './options.ts';
import type { Recipe } from './recipe.ts';

/** Builds the systemd drop-in that gives the sandboxed agent the access that a recipe needs. */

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
}

/** Returns undefined if the recipe works in the unit's default sandbox. */
export function dropInOf({ recipe, name, choice, hasGroup }: DropInRequest): DropIn | undefined {
  const target = optionValues(recipe, choice).get('target') ?? '';
  const opened = pathToOpen(recipe, target);
  const directives = new Map(serviceDirectives(recipe, choice, groupOf(dirname(target))));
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
  const text = [`# The recipe ${recipe.name} ${purpose}.`, '[Service]', ...lines, ''].join('\n');
  return {
    path: join(DROP_IN_DIRECTORY, `${name}.conf`),
    what: 'drop-in',
    text,
    lines,
    opened,
    missingGroups,
  };
}

/**
 * Returns the ID of the group that owns a directory. The service runs as root without capabilities. To write to another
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

function pathToOpen({ writable }: Recipe, target: string): string | undefined {
  if (writable === 'nothing' || target === '') return undefined;
  const path = writable === 'file' ? target : dirname(target);
  return isWithin(path, UNIT_DIRECTORIES) ? undefined : path;
}
