import { processContext, rawArgs } from '../src/cli/context.ts';
import { main } from '../src/cli/main.ts';

// Everything written has been flushed then; nothing that a command left open may keep it alive.
void main(rawArgs(), processContext()).then((code) => process.exit(code));
