import { configSchema } from '../../../config/show/schema.ts';
import { defineCommand, EXIT } from '../../command.ts';

/** `config schema`: the JSON Schema of configuration files, made from the configuration table. */
export const command = defineCommand({
  command: 'config schema',
  examples: [['> reeve.schema.json', 'Keep it where an editor finds it']],
  describe:
    'Prints the JSON Schema of configuration files. An editor that knows it completes keys and marks mistakes; name it in a file with the key $schema, which an agent ignores.',
  builder: {},
  handler: async (_input, { out }) => {
    out.line(JSON.stringify(configSchema(), null, 2));
    return EXIT.ok;
  },
});
