import type { RegistrationRecord } from '../../../api/local-services.ts';
import { clock } from '../../../system/local-time.ts';
import type { CommandContext } from '../../command.ts';
import type { OutputFormat } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { palette, printable } from '../../style.ts';

/** Prints the result of `services register` or `services deregister`. */
export function printRegistration(
  record: RegistrationRecord,
  format: OutputFormat,
  { out, screen }: CommandContext,
): void {
  if (format === 'json') {
    out.line(goJson(record));
    return;
  }
  const { id, node, outcome, expires, notes } = record;
  const end = expires === undefined ? '' : `; renew it before ${clock(expires, new Date())}`;
  out.line(printable(`Service ${id} is ${outcome} on ${node}${end}`));
  for (const note of notes) out.line(palette(screen.colours).yellow(`  ${printable(note)}`));
}
