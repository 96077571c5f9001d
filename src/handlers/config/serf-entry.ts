import { CodedError } from '../../base/errors.ts';
import { anyOf } from '../../base/regexp.ts';
import { type EventFilter, eventSuggestion, parseEventFilter } from '../../events/filter.ts';
import { isBarePath, shownCommand } from '../../system/programs/shown-command.ts';

export interface SerfEntry {
  /** The configured text, which identifies the handler across reloads. */
  readonly text: string;
  readonly kind: 'script' | 'module';
  /** The event filters. As in Serf, the handler runs once for each filter that an event matches. */
  readonly filters: readonly EventFilter[];
  /** A shell command, or the path of an ES module. */
  readonly command: string;
}

const MODULE_ENTRY = 'module';

/**
 * Parses `[FILTER=]SCRIPT`, splitting at the first `=` (agent.md 14.1). If the filter contains the word `module`, as in
 * `member-join,module=./notify.js`, the text after `=` is the path of an ES module. Serf rejects that word, so its entries
 * keep their meaning. Throws ERR_HANDLER_SPEC with Serf's message (agent.md 9.3) if the filter is not valid.
 */
export function parseSerfEntry(text: string): SerfEntry {
  const equals = text.indexOf('=');
  const entries = equals < 0 ? [] : text.slice(0, equals).split(',');
  const command = text.slice(equals + 1);
  const kind = entries.includes(MODULE_ENTRY) ? 'module' : 'script';
  const filterText = entries.filter((entry) => entry !== MODULE_ENTRY).join(',');
  const filters = parseEventFilter(filterText);
  if ('invalid' in filters)
    throw new CodedError('ERR_HANDLER_SPEC', invalidFilterText(filters.invalid, command));
  return { text, kind, filters, command };
}

/** The `=` may belong to the command, as in `TOKEN=abc notify.sh` or `curl URL?key=abc`, so either side may hold a secret. */
function invalidFilterText(filter: string, command: string): string {
  const isWord = !/\S\s+\S/.test(filter);
  const invoked = isWord && isBarePath(command) ? command : '...';
  const hint = isWord ? eventSuggestion(filter) : "; if the command contains '=', start the entry with '*='";
  return `Invalid event script: Event '${isWord ? filter : shownCommand(filter)}' invoking '${invoked}'${hint}`;
}

const { raw } = String;

/** The `2` of `2>log`, with the space before it, or the `&` of `&>log` */
const STREAM = raw`\s\d|&`;
/** `>`, `>>`, `>&` or `>|` */
const OPERATOR = '>[>&|]?';
const TARGET_PART = anyOf(
  /[^\s'"`;|&<>()\\]/.source, // a plain character
  raw`\\.`, // an escaped character
  `'[^']*'`, // 'my log'
  '"[^"]*"', // "my log"
  raw`\([^()]*\)`, // the parentheses of $(date) or >(logger)
);
/** A redirection of output at the end of a command, such as `>>log`, `2>&1` or `&>"my log"`. */
const LAST_REDIRECTION = new RegExp(raw`(${STREAM})?${OPERATOR}\s*((?:${TARGET_PART})+)$`);

/** Returns the command without its trailing output redirections. */
export function withoutRedirections(command: string): string {
  for (let rest = command.trim(); ;) {
    const shorter = rest.replace(LAST_REDIRECTION, '').trimEnd();
    if (shorter === rest) return rest;
    rest = shorter;
  }
}

/** Returns the file to which a trailing redirection sends the command's stdout, unless that is a device. */
export function stdoutFile(command: string): string | undefined {
  const match = LAST_REDIRECTION.exec(command.trimEnd());
  if (match === null) return undefined;
  const [redirection, stream = '1', word = ''] = match;
  if (!/[1&]/.test(stream)) return stdoutFile(command.slice(0, match.index));
  const file = word.replace(/['"]/g, '');
  return />&\s*[\d-]$/.test(redirection) || /^\/dev\/\w+$/.test(file) ? undefined : file;
}
