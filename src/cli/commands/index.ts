import type { Command } from '../command.ts';

/**
 * Every command: its line in `--help`, and its code, which is loaded only when the command runs. A name may have two words,
 * such as `config check`. The first one then names a group.
 */
export const COMMANDS = {
  checks: ['Show the checks of this host and what they found', () => import('./checks.ts')],
  completion: ['Make a shell complete commands, options and names', () => import('./completion/command.ts')],
  'config check': ['Find every mistake in a configuration', () => import('./config/check.ts')],
  'config schema': ['Print the JSON Schema of configuration files', () => import('./config/schema.ts')],
  'config show': [
    'Show the effective configuration and where it came from',
    () => import('./config/show.ts'),
  ],
  duty: ['Show and move what one of many members does', () => import('./duty.ts')],
  event: ['Send a custom event through the cluster', () => import('./event.ts')],
  'force-leave': ['Force a failed member into the "left" state', () => import('./force-leave.ts')],
  handlers: [
    'Show the handlers of the agent, try them and repeat runs',
    () => import('./handlers/handlers.ts'),
  ],
  history: ['Show what happened in the cluster', () => import('./history/history.ts')],
  health: ['Say how the agent is, to people, monitoring and containers', () => import('./health.ts')],
  info: ['Show what the agent knows about itself', () => import('./info.ts')],
  join: ['Tell the agent to join a cluster', () => import('./join.ts')],
  keygen: ['Generate a new encryption key', () => import('./keygen.ts')],
  keys: ['List and rotate the encryption keys of the cluster', () => import('./keys.ts')],
  leave: ['Leave the cluster gracefully and stop the agent', () => import('./leave.ts')],
  maint: ['Take a host out of service and back', () => import('./maint.ts')],
  members: ['List the members of the cluster', () => import('./members/members.ts')],
  monitor: ['Stream the log and the events of an agent', () => import('./monitor/monitor.ts')],
  query: ['Ask the cluster a question and gather the answers', () => import('./query/query.ts')],
  reachability: ['Test that every live member can be reached', () => import('./query/reachability.ts')],
  'recipe add': [
    'Make a hosts file, a load balancer, ... follow the cluster',
    () => import('./recipe/add.ts'),
  ],
  'recipe list': ['List the recipes, and which are installed', () => import('./recipe/list.ts')],
  'recipe remove': ['Undo recipe add', () => import('./recipe/remove.ts')],
  'recipe show': ['Explain a recipe: what it promises, what can be set', () => import('./recipe/show.ts')],
  'recipe test': ['Test recipes and installed copies', () => import('./recipe/test.ts')],
  render: ['Show and try the files kept in step with the cluster', () => import('./render/render.ts')],
  rtt: ['Estimate the round trip time between two nodes', () => import('./rtt.ts')],
  run: ['Run an agent', () => import('./run.ts')],
  'run-if-owner': ['Run a command on the one member that owns a duty', () => import('./run-if-owner.ts')],
  sim: ['Rehearse faults on a simulated cluster', () => import('./sim/sim.ts')],
  tags: ['Change the tags of a running agent', () => import('./tags.ts')],
  version: ['Print the version', () => import('./version.ts')],
  why: ['Explain why a member has the status it has', () => import('./history/why.ts')],
} as const satisfies Record<
  string,
  readonly [describe: string, load: () => Promise<{ readonly command: Command }>]
>;

/** The code of a command; undefined where there is none of this name. */
export async function loadCommand(name: string): Promise<Command | undefined> {
  const row = Object.entries(COMMANDS).find(([each]) => each === name)?.[1];
  return row && (await row[1]()).command;
}

/** What the commands of a group are for. */
export const GROUPS: Readonly<Record<string, string>> = {
  config: 'Check and show a configuration',
  recipe: 'Make programs follow the cluster',
};

/** The command or group that a command line begins with; empty where it begins with neither. */
export function nameOf([first = '', second = '']: readonly string[]): string {
  // Serf calls it agent.
  if (first === 'agent') return 'run';
  const names = [`${first} ${second}`, first];
  return names.find((name) => Object.hasOwn(COMMANDS, name) || Object.hasOwn(GROUPS, name)) ?? '';
}

/** The commands of a group by their last word. For an empty name: all groups, and the commands that are in none. */
export function commandsBelow(group: string): readonly (readonly [word: string, describe: string])[] {
  const commands = Object.entries(COMMANDS).map(([name, [describe]]) => [name, describe] as const);
  if (group === '') {
    const all = [...commands.filter(([name]) => !name.includes(' ')), ...Object.entries(GROUPS)];
    return all.sort(([a], [b]) => (a < b ? -1 : 1));
  }
  const start = `${group} `;
  return commands.flatMap(([name, describe]) =>
    name.startsWith(start) ? [[name.slice(start.length), describe] as const] : [],
  );
}
