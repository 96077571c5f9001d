import { exitWithUsage, readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { AGENT } from '../../support/agents.ts';
import { isolated } from '../changes/hosts.ts';

const USAGE = `npm run bench -- wide --parts interfaces,workflows,on-members,lost-events,catch-up
                      --sizes 40,400,4000   the numbers of fake members for the first three parts
                      --only REGEXP         selects the rows of the first two by their title
                      --baseline FILE       another build's dist/bin/agent.js, whose interfaces are also measured`;

const { values } = readArguments(USAGE, {
  parts: { type: 'string', default: 'interfaces,workflows,on-members,lost-events,catch-up' },
  sizes: { type: 'string', default: '40,400,4000' },
  only: { type: 'string', default: '' },
  baseline: { type: 'string' },
});
const options = {
  sizes: values.sizes.split(',').map((text) => wholeNumber(USAGE, 'sizes', text, 10)),
  builds: { reeve: AGENT, baseline: values.baseline },
  only: new RegExp(values.only),
};

/** Each part is loaded when it starts, so that the simulator's heap does not slow down the library's calls. */
const PARTS = new Map([
  ['interfaces', async () => (await import('./interfaces.ts')).measureInterfaces(options)],
  ['workflows', async () => (await import('./workflows.ts')).measureWorkflows(options)],
  ['on-members', async () => (await import('./on-members.ts')).measureOnMembers(options)],
  ['lost-events', async () => (await import('./lost-events.ts')).measureLostEvents()],
  ['catch-up', async () => (await import('./catch-up.ts')).measureCatchUp()],
]);
const parts = values.parts
  .split(',')
  .map((name) => PARTS.get(name) ?? exitWithUsage(USAGE, `there is no part '${name}'`));

await isolated(import.meta.url, async () => {
  for (const measure of parts) await measure();
});
