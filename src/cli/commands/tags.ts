import { strayDutyTags } from '../../api/duties.ts';
import { defineCommand, EXIT, explained, readTags, usageError, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';

/** If a key is given to both `-delete` and `-set`, `-set` wins. */
export const command = defineCommand({
  command: 'tags',
  examples: [
    ['-set role=web', 'Set a tag'],
    ['-set role=web -set rack=7', 'Set several tags'],
    ['-delete rack', 'Remove a tag'],
  ],
  describe: 'Changes the tags of a running agent. The change propagates to the whole cluster.',
  stray: () => 'write -set or -delete before each tag',
  builder: {
    set: { type: 'array', value: 'key=value', describe: 'Create or change a tag; may be repeated.' },
    delete: { type: 'array', value: 'key', describe: 'Remove a tag, if present; may be repeated.' },
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    if (flags.set.length === 0 && flags.delete.length === 0)
      throw usageError('At least one of -set or -delete must be specified.');
    const tags = readTags(flags.set);
    return withAgent(context, flags, async (client) => {
      await explained('Error setting tags', client.updateTags(tags, flags.delete));
      context.out.line('Successfully updated agent tags');
      const stray = strayDutyTags(tags.keys());
      if (stray !== undefined) context.out.error(`Warning: tags ${stray}`);
      return EXIT.ok;
    });
  },
});
