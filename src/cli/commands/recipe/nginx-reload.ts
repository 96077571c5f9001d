import { warn } from '../../../base/message.ts';
import { testNginxChange } from '../../../recipes/adopt/nginx-test.ts';
import { type InstallRequest, planInstall } from '../../../recipes/install.ts';
import { type Choice, installedPath, optionValues } from '../../../recipes/options.ts';
import { processesHere } from '../../../system/programs/local-agents.ts';
import type { CommandContext } from '../../command.ts';
import { nextText, type TargetRequest } from './target-change.ts';

/** Tests the nginx recipe's change, and returns a choice with which the agent repeats that test before each reload. */
export async function withNginxTest(
  request: InstallRequest,
  { known, flags, adopted }: Omit<TargetRequest, 'plan'>,
  context: CommandContext,
): Promise<Choice> {
  const { source, directory, name, choice } = request;
  if (source !== 'nginx') return choice;
  const plan = planInstall(request);
  const { target } = plan;
  const text = await nextText(plan, adopted, context);
  const upstream = optionValues(request.recipe, choice).get('upstream');
  const change = { target, text, upstream, force: flags.force };
  const { master, warning } = await testNginxChange(change, processesHere());
  if (warning !== undefined) warn(context, warning);
  const script = installedPath(directory, name, 'nginx-check.sh');
  const earlier = known?.target === target ? known.choice.learned?.get('reload_wrapper') : undefined;
  const wrapper = master
    ? JSON.stringify([script, '--reload', master.program, master.main, master.prefix, `-g ${master.globals}`])
    : earlier;
  if (wrapper === undefined) return choice;
  return { ...choice, learned: new Map(choice.learned).set('reload_wrapper', wrapper) };
}
