import {
  DEFAULT_SETTING_TIMEOUT_MS,
  MAX_SETTING_TIMEOUT_MS,
  MAX_SETTINGS,
  MAX_SETTINGS_BYTES,
  type MissingReason,
  SETTINGS_BEFORE_JOIN,
  type SettingChange,
} from '../../../api/settings.ts';
import { bytesOfText } from '../../../base/bytes.ts';
import { formatDuration } from '../../../base/duration.ts';
import { partsOf, warn } from '../../../base/message.ts';
import { nearest } from '../../../base/suggest.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  failure,
  usageError,
  withAgent,
} from '../../command.ts';
import { positiveDuration } from '../../duration-flag.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { operatorName } from '../../operator.ts';
import { readValue } from './stdin.ts';
import { changeText, listText } from './text.ts';

/** The arguments that each action takes. */
const ACTIONS = new Map([
  ['list', []],
  ['get', ['KEY']],
  ['set', ['KEY', 'VALUE']],
  ['delete', ['KEY']],
]);

export const command = defineCommand({
  command: 'setting [list|get|set|delete] [key] [value]',
  offers: [[...ACTIONS.keys()]],
  examples: [
    ['set color green', 'Set a value on every member, and report how many members have the value'],
    ['get color', 'Print the value'],
    ['list', 'List all settings, with the user who set each value and the time of the change'],
    ['delete color', 'Delete a setting on every member'],
    ['set ca - <ca.pem', 'Read the value from standard input'],
    ['set -- flags -v', 'Set a value that starts with a dash'],
  ],
  describe: [
    `Reads and changes cluster settings. Every member keeps a copy of the settings. Members that join or rejoin later also receive a copy. Templates and state handlers receive the settings. When a value changes, the templates are rendered and the state handlers run. If several changes affect the same key, the last writer wins. The limits are ${MAX_SETTINGS} keys and ${MAX_SETTINGS_BYTES >> 10} KiB in total. Do not store secrets in settings. See docs/settings.md.`,
    `Exits 0 on success. Exits 1 if an error occurs or the key is not set. 'set' and 'delete' exit with ${EXIT.answerMissing} if the change was made but may not be in effect on every member. Exit code ${EXIT.answerMissing} occurs in four cases: (1) An alive member has not confirmed the change. (2) A later change has already overwritten your change. (3) At least half of the members that can store settings have failed. (4) The agent has not reached any of its saved peers since it started.`,
  ].join('\n\n'),
  flagsAnywhere: true,
  builder: {
    timeout: {
      type: 'string',
      value: 'duration',
      describe: `With set and delete: how long to wait for the agent to rejoin its cluster, and for other members to confirm the change. Default: ${formatDuration(DEFAULT_SETTING_TIMEOUT_MS)}.`,
    },
    ...FORMAT_FLAGS,
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context, _given, dashesAt = args.length) => {
    const [action = 'list', key = '', word] = args;
    const expected = ACTIONS.get(action);
    if (expected === undefined) throw usageError(`unknown action '${action}'; use list, get, set or delete`);
    if (args.slice(1).length !== expected.length) {
      const hint = action === 'set' && args.length > 3 ? '; quote a value that contains spaces' : '';
      throw usageError(`write '${['setting', action, ...expected].join(' ')}'${hint}`);
    }
    const isJson = outputFormat(flags) === 'json';
    if (action === 'list' || action === 'get') {
      if (flags.timeout !== '') throw usageError("-timeout requires 'set' or 'delete'");
      const wanted = action === 'get' ? key : undefined;
      return withAgent(context, flags, (client) => read(client, wanted, isJson, context));
    }
    const request = { key, by: operatorName(context.env), timeoutMs: timeoutOf(flags.timeout) };
    const value = word === '-' && dashesAt === args.length ? await readValue(context) : word;
    return withAgent(context, flags, async (client) => {
      const change = await (value === undefined
        ? explained('Error deleting the setting', client.call('setting-delete', request))
        : explained('Error changing the setting', client.call('setting-set', { ...request, value })));
      context.out.line(isJson ? goJson(change) : changeText(change));
      showWarnings(isJson ? joinWarnings(change) : change.warnings, context);
      return isComplete(change) ? EXIT.ok : EXIT.answerMissing;
    });
  },
});

function timeoutOf(text: string): number {
  const ms = text === '' ? 0 : Math.ceil(positiveDuration('timeout', text));
  if (ms <= MAX_SETTING_TIMEOUT_MS) return ms;
  throw usageError(`-timeout must be at most ${formatDuration(MAX_SETTING_TIMEOUT_MS)}`);
}

/** Prints one setting, or all settings if `wanted` is undefined. */
async function read(
  client: AgentClient,
  wanted: string | undefined,
  isJson: boolean,
  context: CommandContext,
): Promise<number> {
  const { out } = context;
  const list = await explained('Error reading the settings', client.call('settings'));
  if (wanted === undefined) {
    out.line(isJson ? goJson(list) : listText(list, new Date()));
    if (!isJson) showWarnings(list.warnings, context);
    return EXIT.ok;
  }
  const found = list.settings.find(({ key }) => key === wanted);
  if (found === undefined) {
    showWarnings(list.warnings, context);
    const near = nearest(
      wanted,
      list.settings.map(({ key }) => key),
    );
    const hint = near === undefined ? "'reeve setting list' shows all keys" : `did you mean '${near}'?`;
    throw failure(`'${wanted}' is not set; ${hint}`);
  }
  showWarnings(joinWarnings(list), context);
  if (isJson) out.line(goJson(found));
  else out.data(bytesOfText(`${found.value}\n`));
  return EXIT.ok;
}

/** The only warning that is printed even with a value or with JSON. */
function joinWarnings({ warnings }: Pick<SettingChange, 'warnings'>): readonly string[] {
  return warnings.filter((text) => text === SETTINGS_BEFORE_JOIN);
}

function showWarnings(warnings: readonly string[], context: CommandContext): void {
  for (const text of warnings) warn(context, ...partsOf(text));
}

/**
 * True if the command may exit 0. A few failed members are normal, and those members catch up when they
 * return. If at least half of the members have failed, this agent may be on the smaller side of a partition,
 * and the command must not report success.
 */
function isComplete({ confirmed, missing, awaits_peers }: SettingChange): boolean {
  if (awaits_peers === true) return false;
  const count = (wanted: MissingReason): number => missing.filter(({ reason }) => reason === wanted).length;
  return count('unconfirmed') + count('superseded') === 0 && count('failed') < confirmed;
}
