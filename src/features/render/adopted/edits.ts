// Finds what a render discards from an adopted block, apart from lines in reeve's own form.

import { shellWord } from '../../../base/text.ts';
import { blockLines, isPlaceholder, NOTICE } from './lines.ts';
import { joinWords, optionSet, type ServerLine } from './section.ts';
import { onHostOf, type Server, type Vars } from './servers.ts';

const EMPTY_NOTE = /^# (?:No member is in service|nginx wants one)/;

export interface Edit {
  readonly text: string;
  readonly fix: string;
}

/** The text of a line, without differences in spacing. */
export const textOf = ({ words }: ServerLine): string => joinWords(words);

/** A line with the options that the template gives every server. */
function modelLine(vars: Vars): ServerLine | undefined {
  const options = Buffer.from(vars.get('server') ?? '').toString('latin1');
  const cookie = vars.has('cookie') ? ' cookie name' : '';
  return blockLines(
    vars.has('upstream') ? `server host ${options};` : `server name host ${options}${cookie}`,
    vars,
  )[0];
}

function hasOwnOptions(line: ServerLine, vars: Vars): boolean {
  const key = (server: ServerLine | undefined) => server && optionSet(server.options.join(' '));
  const model = modelLine(vars);
  return key(line) === key(model) && (line.cookie === undefined || model?.cookie !== undefined);
}

/** @param own the lines that reeve has written or is about to write */
export function editsIn(
  inside: string,
  own: ReadonlySet<string>,
  servers: readonly Server[],
  vars: Vars,
): readonly Edit[] {
  const lines = blockLines(inside, vars).filter(({ words }) => words[0] === 'server');
  const changed = lines
    .filter((line) => !own.has(textOf(line)) && !isPlaceholder(line))
    .flatMap((line) => fixesFor(line, servers, vars).map((fix) => ({ text: textOf(line), fix })));
  // A comment after a server belongs to that server's line.
  const gaps = lines.map(({ end }, index) =>
    inside.slice(end, lines[index + 1]?.at).replace(/^[ \t]*#.*/, ''),
  );
  const rest = [inside.slice(0, lines[0]?.at), ...gaps].join('\n').replace(NOTICE, '').split('\n');
  const fix = 'move rules and comments outside the markers';
  const others = rest
    .map((line) => joinWords([line]).trim())
    .filter((text) => text !== '' && !EMPTY_NOTE.test(text));
  return [...changed, ...others.map((text) => ({ text, fix }))];
}

function fixesFor(line: ServerLine, servers: readonly Server[], vars: Vars): readonly string[] {
  const onHost = onHostOf(line, servers, vars);
  const hasPort = ({ port }: Pick<Server, 'port'>): boolean => (port ?? vars.get('port')) === line.port;
  const server = onHost.find(hasPort) ?? onHost[0];
  // An unknown host may have a port or a weight of its own, as the known ones do.
  const models: readonly Partial<Server>[] = server === undefined ? [{}, ...servers] : [server];
  const usual = modelLine(vars)?.weight ?? '1';
  const hasWeight = models.some(({ weight = usual }) => weight === (line.weight ?? '1'));
  const fixes: string[] = [];
  const set = (option: string): number => fixes.push(`repeat 'reeve recipe add' with -set ${option}`);
  if (!models.some(hasPort)) {
    if (server?.port === undefined) set(`port=${line.port ?? 'PORT'}`);
    else fixes.push(`change the port in the service or tags of ${server.node}, which overrides -set port`);
  }
  if (hasOwnOptions(line, vars)) {
    if (hasWeight) return fixes;
    if (server?.weight !== undefined)
      return [...fixes, `change the weight in the service or tags of ${server.node}`];
  }
  // Here -set server would take every server out of service.
  if (line.isReserve)
    return [...fixes, "use 'reeve maint on' to disable one server, or move its line outside the markers"];
  const weight = line.weight === undefined ? [] : [`weight${vars.has('upstream') ? '=' : ' '}${line.weight}`];
  set(`server=${shellWord(joinWords([...line.options, ...weight]))} to change every server`);
  return fixes;
}
