import { CONFIG_KEYS, type ConfigKey, specOf } from '../../src/agent/config/table/table.ts';
import type {
  BlockField,
  BlockFields,
  BlocksFacts,
  KeySpec,
  MergeRule,
  ValueType,
} from '../../src/base/config-spec.ts';
import { formatDuration } from '../../src/base/duration.ts';

/** The configuration reference page, generated from the configuration table. */

/** A short label that follows a key's default, and its explanation in the legend. */
interface Mark {
  readonly label: string;
  readonly meaning: string;
}

const MERGE_MARKS: Readonly<Record<MergeRule, Mark>> = {
  last: { label: 'Last', meaning: 'The last value given wins.' },
  'non-empty': { label: 'Last-non-empty', meaning: 'A later value wins unless it is empty.' },
  'non-zero': { label: 'Last-non-zero', meaning: 'A later value wins unless it is 0.' },
  positive: { label: 'Last-positive', meaning: 'The last value that is greater than 0 is used.' },
  true: { label: 'Any-true', meaning: 'The value is true if any source sets it to true.' },
  append: { label: 'Concatenated', meaning: 'Lists are concatenated.' },
  merge: { label: 'Merged', meaning: 'Entries are merged by name, and a later value wins.' },
};

const OWN_MARK: Mark = {
  label: 'reeve-only',
  meaning: 'The key is specific to reeve, and is not available in Serf.',
};

const RELOAD_MARK: Mark = {
  label: 'Reload',
  meaning: '`reeve reload` or SIGHUP applies a change.',
};

const TYPE_LABELS: Readonly<Record<ValueType['type'], string>> = {
  string: 'string',
  bool: 'boolean',
  int: 'integer',
  number: 'number',
  duration: 'duration',
  amount: 'count or percentage',
  strings: 'list of strings',
  command: 'string or list of strings',
  map: 'object of strings',
  block: 'object',
  blocks: 'object of named objects',
};

const PROGRAM_FIELDS = /^(?:user|directory|environment|stop_grace)\b/;

/** The keys that leave some of their fields to the table of another key, which describes them in the same words. */
const SHARED_FIELDS: Partial<Record<ConfigKey, { readonly home: ConfigKey; readonly names: RegExp }>> = {
  handlers: { home: 'renderers', names: /^(?:guards|wait)\./ },
  jobs: { home: 'handlers', names: PROGRAM_FIELDS },
  checks: { home: 'handlers', names: PROGRAM_FIELDS },
  duties: { home: 'handlers', names: PROGRAM_FIELDS },
  recipe_duties: { home: 'duties', names: /./ },
};

/** A row of a field table, with the field's dotted name. */
interface FieldRow {
  readonly name: string;
  readonly text: string;
}

const INTRODUCTION = `# Configuration

<!-- Generated from the configuration table by npm run docs; edit the table, not this page. -->

An agent reads its configuration from four sources. Later sources take precedence:

1. built-in defaults;
2. files and directories, in the order of \`-config-file\` and \`-config-dir\` on the command line. In a directory, the
   agent reads \`*.json\`, \`*.jsonc\`, \`*.yaml\` and \`*.yml\`, sorted by name. File extensions are
   case-insensitive, but an invalid file whose extension is not lower case is skipped with a warning. Files in other formats, such as
   \`.hcl\` and \`.toml\`, are not read and cause a warning. The same applies to a subdirectory \`conf.d\`. Files whose names start with \`._\` or \`.#\` are ignored, as are npm's and tsc's files, such as \`package.json\` and \`tsconfig.json\`, unless they have a configuration key. The agent treats all other files with these
   extensions as configuration. If you keep a keyring, tags file or schema in the directory, give that file a different extension;
3. environment variables, for the keys that have an environment variable;
4. command-line flags.

\`reeve config check FILE\` validates a configuration without starting an agent. \`reeve config show -origin FILE\` prints the
effective values and where each came from. \`config check\` also warns when one file overrides a value from another.
Both commands accept every flag of \`reeve run\`. For completion and validation in an editor, use
[configuration.schema.json](configuration.schema.json) (\`reeve config schema\` prints it). To link a configuration file
to the schema, set the key \`$schema\` in that file. The agent ignores this key.

## File format

A file contains one object. The file is parsed as YAML if its name ends in \`.yaml\` or \`.yml\`, and as JSON otherwise.
Both formats allow comments.
Keys are case-insensitive, an unknown key is an error, and types are strict. Durations are strings such as \`300ms\`, \`1m30s\` or \`1.5h\`. An
existing Serf configuration works unchanged. A file that is empty or has only comments sets nothing.

\`\`\`jsonc
{
  "node_name": "web1",
  "advertise": "10.0.0.2", // the address that other members connect to
  "tags": { "role": "web" },
  "retry_join": ["10.0.0.1"],
  "handlers": {
    "record": { "run": "/etc/reeve/log.sh", "events": ["member-join", "member-leave", "member-failed"] },
  },
}
\`\`\`

The same in YAML:

\`\`\`yaml
node_name: web1
advertise: 10.0.0.2 # the address that other members connect to
tags: { role: web }
retry_join: [10.0.0.1]
handlers:
  record:
    run: /etc/reeve/log.sh
    events: [member-join, member-leave, member-failed]
\`\`\`

YAML reads \`80\` as a number and \`true\` as a boolean, so put quotes around tag values that look like numbers or booleans:
\`port: "80"\`. To use the schema in an editor, add
the line \`# yaml-language-server: $schema=FILE\`. Anchors, aliases and merge keys (\`<<: *base\`) work within one file.

YAML joins the lines of a value with spaces, and reads a leading \`!\` as a tag. Start a script of several lines with \`|\`, and put a command that starts with \`!\` in quotes.
reeve refuses a leading \`!\`, and an unquoted command whose joined lines give \`cd\` a second argument. Other wrapped values are valid, and so is the \`!\` that some generators put before a block, or before a quoted value other than a command.

## Reloading the configuration

On \`reeve reload\` or SIGHUP, the agent reads all sources again. If the new configuration has an error, the agent keeps its current configuration.
Otherwise the agent immediately applies the keys marked *Reload*, and logs which of the changed keys require a restart. Tags that
were set at run time are kept unless the new configuration changes them.

A reload warns about a changed value that has no effect, because a later file, an environment variable or a flag overrides it. It also names both files if a file newly replaces a handler of the same name.
The systemd unit passes \`-state-dir\` and \`-rpc-others\`; [change those in a drop-in](../packaging/README.md#permissions).
\`reeve restart\` applies the other keys, unless they change the member's name or address. In that case, stop and start the agent (\`systemctl restart reeve\`).

## File encodings and limits

These rules apply to configuration files, templates, key and token files, keyrings, tags files, seed lists, signers files, scenarios, member
lists and recipes:

- A file must be UTF-8, with or without a byte order mark. A value in another encoding is an error that names the file and the line.
  In a seed list, only that address is skipped. To convert a file, run \`iconv -f WINDOWS-1252 -t UTF-8 FILE\`.
- A comment may use any encoding that extends ASCII, such as Latin-1. So may a signer's name, and a template, whose bytes are copied to its output.
  Only a string that a template compares with a value must be UTF-8.
- UTF-16, which Windows PowerShell writes, is an error. To convert a file, run \`iconv -f UTF-16 -t UTF-8 FILE\`.
- Lines may end in LF, CRLF or CR. A template's line endings are copied to its output.

| Input | Limit |
| --- | --- |
| Configuration file | 1 MiB |
| YAML configuration file | 128 KiB |
| YAML with its aliases expanded | 100,000 values and 4 MiB of text |
| Nesting | 32 levels |
| Errors reported per file | 50 |
`;

/** The whole page, as Markdown. */
export function configReference(): string {
  return [INTRODUCTION, '## Keys', '', ...legend(), ...CONFIG_KEYS.flatMap(section)].join('\n');
}

function legend(): readonly string[] {
  return [
    "The mark after a key's default shows how values from multiple sources are combined. Further marks can follow.",
    '',
    '| Mark | Meaning |',
    '| --- | --- |',
    ...[...Object.values(MERGE_MARKS), OWN_MARK, RELOAD_MARK].map(
      ({ label, meaning }) => `| *${label}* | ${meaning} |`,
    ),
    '',
  ];
}

function section(key: ConfigKey): readonly string[] {
  const spec = specOf(key);
  const marks = [
    MERGE_MARKS[spec.merge],
    ...(spec.own ? [OWN_MARK] : []),
    ...(spec.reloadable ? [RELOAD_MARK] : []),
  ].map(({ label }) => `*${label}*`);
  const facts = [
    `- Type: ${TYPE_LABELS[spec.type]}. Default: ${defaultText(spec)}. [${marks.join(', ')}](#keys)`,
    ...(spec.choices === undefined
      ? []
      : [`- One of ${spec.choices.map((word) => `\`${word}\``).join(', ')}.`]),
    ...(spec.flag === undefined
      ? []
      : [`- Flag: \`-${spec.flag}\`${spec.inverted ? ' (sets this key to the opposite value)' : ''}.`]),
    ...(spec.env === undefined ? [] : [`- Environment: \`${spec.env}\`.`]),
    ...(spec.masked ? ['- Secret: never shown and never logged.'] : []),
  ];
  const fields = spec.blocks === undefined ? [] : fieldTable(key, spec.blocks);
  return [`### \`${key}\``, '', spec.doc, '', ...facts, '', ...fields];
}

/** The table of a named object's fields. Nested fields have dotted names. */
function fieldTable(key: ConfigKey, { noun, fields }: BlocksFacts): readonly string[] {
  const rows = fieldRows(fields, '');
  const shared = sharedRows(key, rows);
  const own = rows.filter((row) => !shared.includes(row));
  const home = SHARED_FIELDS[key]?.home;
  const link = `[\`${home}\`](#${home})`;
  if (own.length === 0) return [`Each ${noun} has the fields of ${link}.`, ''];
  const names = shared.map(({ name }) => `\`${name}\``).join(', ');
  return [
    `Each ${noun} has these fields:`,
    '',
    '| field | type | default | meaning |',
    '| --- | --- | --- | --- |',
    ...own.map(({ text }) => text),
    '',
    ...(shared.length === 0 ? [] : [`These further fields are the same as in ${link}: ${names}.`, '']),
  ];
}

/** Returns the rows that another key's table has too. A field whose default differs keeps its own row. */
function sharedRows(key: ConfigKey, rows: readonly FieldRow[]): readonly FieldRow[] {
  const sharing = SHARED_FIELDS[key];
  if (sharing === undefined) return [];
  const described = fieldRows(specOf(sharing.home).blocks?.fields ?? {}, '').map(({ text }) => text);
  return rows.filter(({ name, text }) => sharing.names.test(name) && described.includes(text));
}

function fieldRows(fields: BlockFields, prefix: string): readonly FieldRow[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    const inner = field.type === 'block' ? fieldRows(field.fields, `${prefix}${name}.`) : [];
    const type =
      field.type === 'string' && field.choices !== undefined
        ? field.choices.join(', ')
        : (field.typeText ?? TYPE_LABELS[field.type]);
    const text = `| \`${prefix}${name}\` | ${type} | ${fieldDefault(field)} | ${field.doc} |`;
    return [{ name: `${prefix}${name}`, text }, ...inner];
  });
}

function fieldDefault({ default: preset, defaultText = '' }: BlockField): string {
  return preset === undefined ? defaultText : `\`${preset}\``;
}

function defaultText(spec: KeySpec): string {
  if (spec.defaultText !== undefined) return spec.defaultText;
  switch (spec.type) {
    case 'duration':
      return `\`${formatDuration(spec.default)}\``;
    case 'strings':
    case 'map':
    case 'blocks':
      return 'none';
    case 'string':
      return spec.default === '' ? 'none' : `\`${spec.default}\``;
    default:
      return `\`${spec.default}\``;
  }
}
