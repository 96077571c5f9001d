import { dirname, join } from 'node:path';
import type { HealthProblem } from '../../api/health.ts';
import { shellWord } from '../../base/text.ts';
import type { RendererSpec } from './spec.ts';

/**
 * Reports installations of the first `redis` recipe, which can erase data. Upgrading reeve does not change installed
 * recipes, so the old recipe keeps running until the operator updates it.
 */
export function oldRedisRecipeProblems(renderers: readonly RendererSpec[]): readonly HealthProblem[] {
  return renderers.filter(isOldRedisRecipe).map(({ name, template }) => {
    const flags = [...(name === 'redis' ? [] : [`-name=${name}`]), `-config-dir=${dirname(template)}`];
    return {
      what: 'recipe',
      severity: 'warning',
      text: `'${name}' was installed by an old version of the redis recipe, which can erase all data during a failover`,
      next: `update it with 'reeve recipe add redis ${flags.map(shellWord).join(' ')}' (this command keeps your options), and then reload the agent`,
    };
  });
}

/** The old recipe selected the primary by the tag `duty.redis`, and reconfigured Redis in its reload command. */
function isOldRedisRecipe({ name, template, fields, commands }: RendererSpec): boolean {
  const [script, argument] = commands.reload ?? [];
  return (
    script === join(dirname(template), `${name}.sh`) &&
    argument === '{target}' &&
    fields.some(({ field }) => field === 'tags.duty.redis')
  );
}
