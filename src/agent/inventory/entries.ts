// Lists what a configuration declares, with the files that each entry uses.

import { shortNames } from '../../api/handlers.ts';
import type { EntryKind } from '../../api/inventory.ts';
import type { Block, BlockFields, BlockValue } from '../../base/config-spec.ts';
import { scriptsOf } from '../../system/programs/script-names.ts';
import type { AgentConfig } from '../config/config.ts';
import { CONFIG_TABLE } from '../config/table/table.ts';
import type { UsedFile } from './files.ts';

type Files = readonly (readonly [use: string, file: UsedFile])[];

export interface DeclaredEntry {
  readonly kind: EntryKind;
  readonly name: string;
  readonly fields: BlockFields;
  readonly block: Block;
  readonly files: Files;
}

type Program = { readonly command: readonly string[]; readonly directory?: string | undefined };

/** Names the scripts by their position, because equal scripts may have different paths. */
function scripts(program: Program | undefined, use = 'script'): Files {
  if (program === undefined) return [];
  const { command, directory } = program;
  return scriptsOf(command).map((path, at) => [at === 0 ? use : `${use} ${at + 1}`, { path, directory }]);
}

export function declaredEntries(config: AgentConfig): readonly DeclaredEntry[] {
  const entry = (
    kind: EntryKind,
    key: 'handlers' | 'jobs' | 'checks' | 'renderers',
    name: string,
    files: Files,
  ): DeclaredEntry[] => {
    const block = config.values[key].get(name);
    return block === undefined ? [] : [{ kind, name, fields: CONFIG_TABLE[key].blocks.fields, block, files }];
  };
  return [
    ...config.namedHandlers.flatMap((spec) => entry('handler', 'handlers', spec.name, scripts(spec))),
    ...serfEntries(config),
    ...config.jobs.flatMap((job) => {
      const signers: Files = job.signers ? [['signers file', { path: job.signers, isPublic: true }]] : [];
      return entry('job', 'jobs', job.name, [...scripts(job), ...signers]);
    }),
    ...config.checks.flatMap(({ spec, program }) => entry('check', 'checks', spec.name, scripts(program))),
    ...config.renderers.flatMap(({ name, template, commands }) =>
      entry('renderer', 'renderers', name, [
        ['template', { path: template }],
        ...Object.entries(commands).flatMap(([step, command]) =>
          scripts(command && { command }, `${step} script`),
        ),
      ]),
    ),
    ...duties(config),
  ];
}

/** An entry of `event_handlers` counts as a named handler with the same events and command. */
function serfEntries({ namedHandlers, serfEntries: entries }: AgentConfig): DeclaredEntry[] {
  const names = shortNames([...entries.map(({ text, kind }) => ({ name: text, kind })), ...namedHandlers]);
  return entries.map(({ kind, command, filters }, at) => {
    const events = filters.map((filter) =>
      'name' in filter && filter.name !== '' ? `${filter.type}:${filter.name}` : filter.type,
    );
    return {
      kind: 'handler',
      name: names[at] ?? '',
      fields: CONFIG_TABLE.handlers.blocks.fields,
      block: new Map<string, BlockValue>().set('events', events).set('run', command),
      files:
        kind === 'module'
          ? [['module', { path: command }]]
          : scripts({ command: ['/bin/sh', '-c', command] }),
    };
  });
}

function duties({ duties: specs, values }: AgentConfig): DeclaredEntry[] {
  return specs.map(({ rule: { name }, program, additionalProgram, verify, rank }) => ({
    kind: 'duty',
    name,
    fields: CONFIG_TABLE.duties.blocks.fields,
    block: new Map([...(values.recipe_duties.get(name) ?? []), ...(values.duties.get(name) ?? [])]),
    files: [
      ...scripts(program),
      ...scripts(additionalProgram, 'additional script'),
      ...scripts(verify?.program, 'verify script'),
      ...scripts(rank, 'rank script'),
    ],
  }));
}
