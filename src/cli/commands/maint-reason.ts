import type { AgentClient } from '../command.ts';
import { type Mistake, retyped, type TypedLine } from '../likely-mistake.ts';

/** Detects `maint on web1`, whose reason consists only of names of other members or of local services. */
export async function nameAsReason(
  client: AgentClient,
  typed: TypedLine,
  { node, service }: { readonly node: string; readonly service: string },
): Promise<Mistake | undefined> {
  const words = typed.args.slice(1);
  if (words.length === 0 || (typed.dashesAt ?? Infinity) <= 1) return undefined;
  // An agent from an older release does not support services.
  const local = await client.call('local-services').catch(() => undefined);
  const own = local?.node ?? (await client.call('maint')).node;
  if (node !== '' && node !== own) return undefined;
  const members = node === '' ? await client.members() : [];
  const services = service === '' ? (local?.services ?? []) : [];
  const line = { ...typed, command: 'maint on' };
  const meanings = words.map((word): Mistake['forms'] => {
    const isMember = word !== own && members.some(({ name }) => name === word);
    const isService = services.some(
      ({ id, name }) => id === word || name.toLowerCase() === word.toLowerCase(),
    );
    // -wait works only for the whole local host.
    const other = { ...line, given: line.given.filter(({ name }) => name !== 'wait' && name !== 'timeout') };
    return [...(isMember ? ['node'] : []), ...(isService ? ['service'] : [])].map((flag) => [
      `select the ${flag} ${word}`,
      retyped(other, `-${flag}=${word}`),
    ]);
  });
  if (meanings.some((forms) => forms.length === 0)) return undefined;
  return {
    problem: `'${words.join(' ')}' is only the reason, and does not select what goes into maintenance`,
    forms: [...meanings.flat(), [`act on ${own} with this reason`, retyped(line, '--', ...words)]],
    hosts: [own],
  };
}
