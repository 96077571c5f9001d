import { systemHost } from '../../../agent/config/host.ts';
import { messageOf } from '../../../base/errors.ts';
import { accessWithoutRecipes, type DropIn, dropInOf, dropInPath } from '../../../recipes/drop-in.ts';
import { findRecipe } from '../../../recipes/find.ts';
import { type PlannedFile, planExtra, planRecord } from '../../../recipes/install.ts';
import { digest, type Installed, installedIn } from '../../../recipes/record.ts';
import { DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import { SANDBOX_DROP_IN, SANDBOX_TEXT } from '../../../system/systemd/sandbox-drop-in.ts';
import { UnitAccess } from '../../../system/systemd/unit-access.ts';
import { readDropIns } from '../../../system/systemd/unit-files.ts';
import { failure } from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';

export interface SwitchPlan {
  /** The sandbox's drop-in, and the recipes' drop-ins and install records. */
  readonly files: readonly PlannedFile[];
  readonly warnings: readonly string[];
}

/** Determines the files that turn the sandbox on or off. Writes nothing. */
export function planSwitch(isOn: boolean): SwitchPlan {
  const others = readDropIns().filter(({ path }) => path !== SANDBOX_DROP_IN);
  const unit = accessWithoutRecipes(
    isOn ? [...others, { path: SANDBOX_DROP_IN, text: SANDBOX_TEXT }] : others,
  );
  const own = planExtra({ path: SANDBOX_DROP_IN, what: 'drop-in', text: isOn ? SANDBOX_TEXT : undefined });
  const isShipped = own.standing === 'foreign' && own.present?.toString() === SANDBOX_TEXT;
  const files: PlannedFile[] = [isShipped ? { ...own, standing: 'ours' } : own];
  const warnings: string[] = [];
  for (const installed of installedIn(DEFAULT_CONFIG_DIR)) {
    const { name, recipe } = installed;
    const dropIn = regenerate(installed, unit);
    const file = planExtra(dropIn ?? { path: dropInPath(name), what: 'drop-in' }, installed);
    const add = `reeve recipe add ${recipe} -name=${name}`;
    for (const group of dropIn?.missingGroups ?? [])
      warnings.push(
        `the recipe ${name} cannot work without the group ${group}; create it, and run '${add} -now'`,
      );
    if (file.standing !== 'edited' && file.standing !== 'foreign')
      files.push(file, planRecord(DEFAULT_CONFIG_DIR, installed, [file]));
    else if (dropIn !== undefined)
      warnings.push(
        `${file.path} has your edits and is not regenerated, so the recipe may lack access; to replace all edited files of the recipe, preview the result with '${add} -force -dry-run', and apply it with -now`,
      );
  }
  return { files, warnings };
}

function regenerate({ recipe: source, name, choice }: Installed, unit: UnitAccess): DropIn | undefined {
  try {
    const recipe = findRecipe(recipeDirectory(), source);
    return dropInOf({
      recipe,
      name,
      choice,
      unit,
      hasGroup: (group) => systemHost.group(group) !== undefined,
    });
  } catch (error) {
    throw failure(
      `Cannot regenerate the drop-in of the recipe ${name}: ${messageOf(error)}. Nothing was changed. Restore that recipe, or run 'reeve recipe remove ${name}'.`,
    );
  }
}

/** Describes each drop-in that the operator wrote or edited, and that restricts scripts even without the sandbox. */
export function ownRestrictions(): string[] {
  const generated = new Map(installedIn(DEFAULT_CONFIG_DIR).flatMap(({ files }) => [...files]));
  return readDropIns().flatMap(({ path, text }) => {
    const names = new UnitAccess(text).restrictions();
    if (names.length === 0 || path === SANDBOX_DROP_IN || generated.get(path) === digest(text)) return [];
    return `${path} sets ${names.join(', ')}, which can restrict the agent and its scripts even without the sandbox. If that is not intended, edit or remove the file, and run 'reeve restart -service'`;
  });
}
