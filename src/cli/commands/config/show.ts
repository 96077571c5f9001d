import { systemHost } from '../../../agent/config/host.ts';
import type { Origin } from '../../../agent/config/read/merge.ts';
import { type ShownValue, shownValue } from '../../../agent/config/shown.ts';
import { CONFIG_KEYS, type ConfigKey } from '../../../agent/config/table/table.ts';
import type { Inspection } from '../../../agent/inspect/inspect.ts';
import { inspectSources } from '../../../agent/inspect/inspect.ts';
import { defineCommand, EXIT } from '../../command.ts';
import type { FlagTable } from '../../flags.ts';
import { tableLines } from '../../layout.ts';
import { wantsColours } from '../../screen.ts';
import { type Palette, palette } from '../../style.ts';
import { configArguments, configFlags, JSON_FLAG, showDiagnostics } from './report.ts';

const FLAGS = {
  ...JSON_FLAG,
  origin: {
    type: 'boolean',
    describe: 'Show the source of each value: default, file and line, environment or flag.',
  },
  changed: { type: 'boolean', describe: 'Show only keys that are set explicitly.' },
} as const satisfies FlagTable;

interface Row {
  readonly key: ConfigKey;
  readonly value: ShownValue;
  readonly origins: readonly Origin[];
  readonly isExplicit: boolean;
}

export const command = defineCommand({
  command: 'config show [file..]',
  offers: ['files'],
  examples: [
    ['/etc/reeve.json', 'Show every key with its effective value'],
    ['-origin -changed /etc/reeve.d', 'Show which keys the files set, and where'],
    ['-json -origin /etc/reeve.json', 'Print values and sources as JSON'],
  ],
  describe: [
    'Shows the effective configuration: the result of merging defaults, files, environment and flags as the run command does. Secrets are shown as ***. If a list or an object is merged from several sources, all of the sources are shown.',
    "Accepts every option of the run command. With no options and no files, the command reads the installed service's configuration. If an agent would not start, the command prints the errors and exits 1.",
  ].join('\n\n'),
  builder: configFlags(FLAGS),
  flagsAnywhere: true,
  handler: async ({ _: paths, ...flags }, context, given) => {
    const run = configArguments(given, paths, FLAGS, context);
    const inspection = await inspectSources(run, context.env, systemHost);
    if (inspection.faults.length > 0) {
      showDiagnostics(inspection, context);
      return EXIT.error;
    }
    const rows = effective(inspection).filter(({ isExplicit }) => isExplicit || flags['changed'] !== true);
    const withOrigin = flags['origin'] === true;
    if (flags['json'] === true) context.out.line(JSON.stringify(record(rows, withOrigin), null, 2));
    else
      for (const line of table(rows, withOrigin, palette(wantsColours(context.env, process.stdout))))
        context.out.line(line);
    return EXIT.ok;
  },
});

function effective({ merged, config }: Inspection): readonly Row[] {
  const values = {
    ...(config?.merged ?? merged).values,
    ...(config && { node_name: config.nodeName, snapshot_path: config.snapshotPath }),
  };
  return CONFIG_KEYS.map((key) => {
    const origins = merged.origins.get(key) ?? [];
    const isExplicit = origins.some(({ source }) => source !== 'default');
    return { key, value: shownValue(key, values[key]), origins, isExplicit };
  });
}

function record(rows: readonly Row[], withOrigin: boolean): Readonly<Record<string, unknown>> {
  const entries = rows.map(({ key, value, origins }) => {
    const from = origins.map(({ source, at }) => (at === '' ? { source } : { source, at }));
    return [key, withOrigin ? { value, origin: from } : value] as const;
  });
  return Object.fromEntries(entries);
}

/** Formats the configuration as a table. The value is the last column, because it may be longer than a line. */
function table(rows: readonly Row[], withOrigin: boolean, paint: Palette): readonly string[] {
  return tableLines(
    rows.map(({ key, value, origins, isExplicit }) => {
      const from = withOrigin ? [origins.map(({ source, at }) => (at === '' ? source : at)).join(', ')] : [];
      const json = JSON.stringify(value);
      return isExplicit
        ? [paint.bold(key), ...from.map(paint.green), json]
        : [key, ...from, json].map(paint.dim);
    }),
  );
}
