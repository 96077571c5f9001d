import type { AgentClient } from '../command.ts';
import { type Mistake, retyped, type TypedLine } from '../likely-mistake.ts';

/** The values of -node and -service. An empty string means that the flag was not given. */
export interface Selection {
  readonly node: string;
  readonly service: string;
}

/** Detects a `maint on` or `maint off` that probably means another host or service. `line.args` is the reason. */
export async function wrongSelection(
  client: AgentClient,
  line: TypedLine,
  { node, service }: Selection,
): Promise<Mistake | undefined> {
  const hasReason = line.args.length > 0 && (line.dashesAt ?? Infinity) > 0;
  if (!hasReason) return ignoredFlag(line, async () => node || (await client.call('maint')).node);
  // A Serf agent does not support services.
  const local = await client.call('local-services').catch(() => undefined);
  const own = local?.node ?? (await client.call('maint')).node;
  const ignored = await ignoredFlag(line, async () => node || own);
  if (ignored !== undefined || (node !== '' && node !== own)) return ignored;
  const members = node === '' ? await client.members() : [];
  const services = service === '' ? (local?.services ?? []) : [];
  return nameAsReason(line, own, (word) => [
    ...(word !== own && members.some(({ name }) => name === word) ? ['node'] : []),
    ...(services.some(({ id, name }) => id === word || name.toLowerCase() === word.toLowerCase())
      ? ['service']
      : []),
  ]);
}

/** Detects a repeated -node or -service, and an empty -node, which usually comes from an unset shell variable. */
async function ignoredFlag(line: TypedLine, target: () => Promise<string>): Promise<Mistake | undefined> {
  for (const { name, value, replaced = [] } of line.given) {
    const values = [...new Set([...replaced, value])].filter((each) => each !== '');
    if ((name !== 'node' && name !== 'service') || (value !== '' && values.length === 1)) continue;
    const host = await target();
    const rest = { ...line, given: line.given.filter((flag) => flag.name !== name) };
    const forms = values.map((each) => selecting(rest, name, each, line.args));
    if (value !== '')
      return { problem: `-${name} is repeated, and only the last value applies`, forms, hosts: [host] };
    return {
      problem: 'the value of -node is empty, so it selects this host',
      forms: [
        selecting(rest, name, values[0] ?? 'NAME', line.args),
        [`act on ${host}`, retyped(rest, ...line.args)],
      ],
      hosts: [host],
    };
  }
  return undefined;
}

/**
 * Detects a reason that starts with a member's name (`web2 new disk`), contains a flag without its dash (`node=web2`),
 * or consists only of names. A service's name with more words, as in `nginx upgrade`, is an ordinary reason.
 * @param flagsFor returns the flags that could select `word`
 */
function nameAsReason(
  line: TypedLine,
  own: string,
  flagsFor: (word: string) => string[],
): Mistake | undefined {
  const words = line.args;
  const isOnlyNames = words.every((word) => flagsFor(word).length > 0);
  const forms = words.flatMap((word, at) => {
    const [, key, name = word] = /^(node|service)=(.+)$/.exec(word) ?? [];
    const reason = isOnlyNames ? [] : words.filter((_, place) => place !== at);
    return flagsFor(name)
      .filter((flag) => isOnlyNames || flag === key || (at === 0 && flag === 'node'))
      .map((flag) => selecting(line, flag, name, reason));
  });
  if (forms.length === 0) return undefined;
  return {
    problem: `'${words.join(' ')}' is only the reason, and does not select what goes into maintenance`,
    forms: [...forms, [`act on ${own} with this reason`, retyped(line, '--', ...words)]],
    hosts: [own],
  };
}

function selecting(
  line: TypedLine,
  flag: string,
  name: string,
  reason: readonly string[],
): Mistake['forms'][number] {
  // -wait works only for the whole local host.
  const given = line.given.filter((each) => each.name !== 'wait' && each.name !== 'timeout');
  return [`select the ${flag} ${name}`, retyped({ ...line, given }, `-${flag}=${name}`, ...reason)];
}
