import { hostPort } from '../../base/address.ts';
import { type Note, warning } from '../../base/notes.ts';
import { quoted, type Section, unquoted } from '../../features/render/adopted/section.ts';
import type { Match } from './match.ts';

/** Warns about the clients that move to another server in an nginx upstream that hashes. */
export function hashCosts(section: Section, taken: readonly Match[]): readonly Note[] {
  const method = section.body.findLast(({ words: [keyword] }) => keyword === 'hash' || keyword === 'ip_hash');
  if (method === undefined) return [];
  const [, key = '$remote_addr', kind] = method.words;
  if (kind !== 'consistent') {
    return [
      warning(
        'moved-clients',
        `with ${quoted(method)}, each change of the list or its order also moves clients of the other servers. Replace it with 'hash ${key} consistent;', which moves them once.`,
      ),
    ];
  }
  // nginx places a server on the ring by the text of its address.
  const respelt = taken.flatMap(({ line, addresses, server }) => {
    const before = unquoted(line.words[1]);
    const after = hostPort({ ip: server?.address ?? addresses[0] ?? 'ADDRESS', port: Number(line.port) });
    return before === after ? [] : `${before} becomes ${after}`;
  });
  if (respelt.length === 0) return [];
  return [
    warning(
      'respelt-addresses',
      `${quoted(method)} depends on how each address is spelt, so most clients may move once (${respelt.join(', ')}). Adopt at a quiet time, or first rewrite those lines one at a time.`,
    ),
  ];
}
