import { type CommandContext, EXIT } from './command.ts';
import { goJson } from './format.ts';

/** Runs `work`, which returns true if it changed something. With `json`, prints that, and sends the progress to stderr. */
export async function reportChange(
  json: boolean,
  context: CommandContext,
  work: (context: CommandContext) => Promise<boolean>,
): Promise<number> {
  const { out } = context;
  const changed = await work(
    json ? { ...context, out: { ...out, line: (text) => out.error(text) } } : context,
  );
  if (json) out.line(goJson({ changed }));
  return EXIT.ok;
}
