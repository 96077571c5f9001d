import { configSchema } from '../../../agent/config/files/schema.ts';
import { CONFIG_TABLE } from '../../../agent/config/table/table.ts';
import { defineCommand, EXIT } from '../../command.ts';

export const command = defineCommand({
  command: 'config schema',
  examples: [['> reeve.schema.json', 'Save the schema for your editor']],
  describe:
    'Prints the JSON Schema for configuration files. Editors use the schema to complete keys and highlight errors. To link a configuration file to the schema, set the $schema key in that file. The agent ignores that key.',
  builder: {},
  handler: async (_input, { out }) => {
    out.line(JSON.stringify(configSchema(CONFIG_TABLE), null, 2));
    return EXIT.ok;
  },
});
