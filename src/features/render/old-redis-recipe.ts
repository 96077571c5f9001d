import { basename, dirname, join } from 'node:path';
import type { HealthProblem } from '../../api/health.ts';
import { shellWord } from '../../base/text.ts';
import type { RendererSpec } from './spec.ts';

/**
 * Reports installations of earlier `redis` recipes, which can erase data. Upgrading reeve does not change installed
 * recipes, so an old recipe keeps running until the operator updates it.
 */
export function oldRedisRecipeProblems(renderers: readonly RendererSpec[]): readonly HealthProblem[] {
  return renderers.flatMap((spec): HealthProblem[] => {
    const { name, template } = spec;
    const risk = riskOf(spec);
    if (risk === undefined) return [];
    const flags = [...(name === 'redis' ? [] : [`-name=${name}`]), `-config-dir=${dirname(template)}`];
    const text = `'${name}' was installed by an old version of the redis recipe, which ${risk}`;
    const next = `update it with 'reeve recipe add redis ${flags.map(shellWord).join(' ')}' (this command keeps your options), and then reload the agent`;
    return [{ what: 'recipe', severity: 'warning', text, next }];
  });
}

function riskOf(spec: RendererSpec): string | undefined {
  if (reconfiguresOnReload(spec)) return 'can erase all data during a failover';
  if (needsManualInclude(spec))
    return `can erase all data after a restart of Redis, unless redis.conf ends with 'include ${spec.target}'`;
  return undefined;
}

/** The first recipe selected the primary by the tag `duty.redis`, and reconfigured Redis in its reload command. */
function reconfiguresOnReload({ name, template, fields, commands }: RendererSpec): boolean {
  const [script, argument] = commands.reload ?? [];
  return (
    script === join(dirname(template), `${name}.sh`) &&
    argument === '{target}' &&
    fields.some(({ field }) => field === 'tags.duty.redis')
  );
}

/** The recipes up to reeve 1.1.0 name the duty's tag in `owner_tag`, and have no `revision`. */
function needsManualInclude({ name, template, fields, vars }: RendererSpec): boolean {
  const ownerTag = vars.get('owner_tag');
  return (
    basename(template) === `${name}.liquid` &&
    ownerTag?.startsWith('duty.') === true &&
    fields.some(({ field }) => field === `tags.${ownerTag}`) &&
    !vars.has('revision')
  );
}
