import type { Explanation, WhyAnswer } from '../../../api/history.ts';
import { capital, listed } from '../../../base/format.ts';
import { plural } from '../../../base/text.ts';
import { isStopped } from '../../../events/absence.ts';
import { explainNamedService } from '../../../features/why/services.ts';
import { ifSupported } from '../../../servers/rpc/client/if-supported.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  usageError,
  withAgent,
} from '../../command.ts';
import { FORMAT_FLAGS, type OutputFormat, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { type Palette, palette, printable } from '../../style.ts';

/** One call explains at most this many failed members, and at most this many unhealthy services. */
const MAX_ANSWERS = 10;

export const command = defineCommand({
  command: 'why [name]',
  offers: ['members'],
  examples: [
    ['', 'Explain the failed members and the unhealthy services'],
    ['db2', "Explain db2's status and suggest what to check"],
    ['web3', 'On a load balancer: explain why web3 gets no requests'],
    ['api', 'Explain why instances of the service api are not healthy'],
    ['--json db2', 'Print the explanation as JSON'],
  ],
  describe:
    "Explains a member's status: how this agent and others tried to reach the member, which members confirmed a failure, how long detection took, and what to check next. On a load balancer, the answer starts with whether each balancer file lists the member, and why not. If you give the name of a service, the command explains that service. The exit code is 1 for any name that does not belong to a member, including a service. Without a name, the command explains up to ten failed members, all duty problems and up to ten unhealthy services. The JSON output includes only the failed members, not the duty problems or the services. Each agent knows only what it observed, so also run this command on other hosts.",
  flagsAnywhere: true,
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, ...more] = args;
    const format = outputFormat(flags);
    if (name === '' || more.length > 0)
      throw usageError('Give one member name, or omit the name to explain all failed members');
    return withAgent(context, flags, async (client) => {
      if (name === undefined) {
        await explainCluster(client, format, context);
        return EXIT.ok;
      }
      const answer = await explained('Error explaining the status', client.call('why', { name }));
      if (format === 'json') context.out.line(goJson(answer));
      else {
        const paint = palette(context.screen.colours);
        for (const { text } of answer.listings ?? []) context.out.line(paint.bold(printable(text)));
        context.out.line(`${answer.listings ? '\n' : ''}${whyText(answer, paint)}`);
      }
      return answer.status === null ? EXIT.error : EXIT.ok;
    });
  },
});

async function explainCluster(
  client: AgentClient,
  format: OutputFormat,
  { out, screen, program }: CommandContext,
): Promise<void> {
  const members = await explained('Error retrieving members', client.membersFiltered({ absent: true }));
  const answers: WhyAnswer[] = [];
  for (const { name } of members.filter(({ status }) => status === 'failed').slice(0, MAX_ANSWERS)) {
    answers.push(await explained('Error explaining the status', client.call('why', { name })));
  }
  if (format === 'json') {
    out.line(goJson(answers));
    return;
  }
  const paint = palette(screen.colours);
  if (answers.length > 0) out.line(answers.map((answer) => whyText(answer, paint)).join('\n\n'));
  else out.line(`No member has failed. To explain any member's status: ${program} why NAME`);
  const stopped = members.filter(isStopped).map(({ name }) => printable(name));
  if (stopped.length > 0) out.line(`\nStopped and expected back: ${listed(stopped)}`);
  // The services are requested last, because a Serf agent closes the connection after this request.
  const problems = [...(await dutyProblems(client)), ...(await unhealthyServices(client))];
  for (const problem of problems) out.line(`\n${whyText(problem, paint)}`);
}

/** Explains the services that have unhealthy instances, starting with the least healthy service. */
async function unhealthyServices(client: AgentClient): Promise<readonly Explanation[]> {
  const catalog = await explained('Error querying agent', ifSupported(client.call('services', {})));
  const unhealthy = (catalog?.services ?? [])
    .filter(({ healthy, total }) => healthy < total)
    .sort((a, b) => a.healthy / a.total - b.healthy / b.total);
  const shown = unhealthy
    .slice(0, MAX_ANSWERS)
    .flatMap(({ instances }) => explainNamedService(instances) ?? []);
  if (unhealthy.length <= MAX_ANSWERS) return shown;
  const verdict = `This list omits ${plural(unhealthy.length - MAX_ANSWERS, 'more unhealthy service')}.`;
  return [...shown, { verdict, sentences: [], next: ['To list all services: reeve services'] }];
}

async function dutyProblems(client: AgentClient): Promise<readonly Explanation[]> {
  const { problems } = await explained('Error querying agent', client.call('health'));
  return problems
    .filter(({ duty }) => duty !== undefined)
    .map(({ text, next }) => ({ verdict: `${capital(text)}.`, sentences: [], next: [capital(next)] }));
}

function whyText({ verdict, sentences, next }: Explanation, paint: Palette): string {
  const steps = next.map((step) => `  - ${printable(step)}`);
  return [
    paint.bold(printable(verdict)),
    ...(sentences.length === 0 ? [] : ['', ...sentences.map(printable)]),
    ...(steps.length === 0 ? [] : ['', 'What to do:', ...steps]),
  ].join('\n');
}
