import type { WhyAnswer } from '../../../api/history.ts';
import { defineCommand, EXIT, explained, usageError, withAgent } from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { type Palette, palette, printable } from '../../style.ts';

/** Failed members that are explained at once. */
const MAX_ANSWERS = 10;

/** `why`: the history of one member in plain words. */
export const command = defineCommand({
  command: 'why [name]',
  offers: ['members'],
  examples: [
    ['', 'Why members are failed'],
    ['db2', 'Why db2 is failed, and what to look at'],
    ['--json db2', 'The same for programs'],
  ],
  describe:
    'Explains why a member has the status it has: what this agent and others tried, who confirmed it, how long it took, and what to look at next. Without a name it explains those that are failed, ten at most. Another agent may have seen more: ask there too.',
  flagsAnywhere: true,
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, ...more] = args;
    const format = outputFormat(flags);
    if (name === '' || more.length > 0)
      throw usageError('Give the name of one member, or none for all that are failed');
    return withAgent(context, flags, async (client) => {
      if (name === undefined) {
        const members = await explained('Error asking for the members', client.members());
        const failed = members.filter(({ status }) => status === 'failed').slice(0, MAX_ANSWERS);
        const answers: WhyAnswer[] = [];
        for (const one of failed) {
          answers.push(await explained('Error asking why', client.call('why', { name: one.name })));
        }
        const paint = palette(context.screen.colours);
        if (format === 'json') context.out.line(goJson(answers as unknown as Json));
        else if (answers.length > 0) context.out.line(answers.map((one) => whyText(one, paint)).join('\n\n'));
        else context.out.line(`No member is failed. For another one: ${context.program} why NAME`);
        return EXIT.ok;
      }
      const answer = await explained('Error asking why', client.call('why', { name }));
      if (format === 'json') context.out.line(goJson(answer as unknown as Json));
      else context.out.line(whyText(answer, palette(context.screen.colours)));
      return answer.status === null ? EXIT.error : EXIT.ok;
    });
  },
});

function whyText({ verdict, sentences, next }: WhyAnswer, paint: Palette): string {
  const steps = next.map((step) => `  - ${printable(step)}`);
  return [
    paint.bold(printable(verdict)),
    ...(sentences.length === 0 ? [] : ['', ...sentences.map(printable)]),
    ...(steps.length === 0 ? [] : ['', 'What to do:', ...steps]),
  ].join('\n');
}
