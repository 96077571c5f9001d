// The static lines that stand for selected members: this host as 127.0.0.1, and backups.

import { listed } from '../../base/format.ts';
import { type Note, warning } from '../../base/notes.ts';
import { type Findings, quoted, type ServerLine } from '../../features/render/adopted/section.ts';
import {
  isActiveLoopback,
  loopbackServers,
  serversAt,
  type Vars,
} from '../../features/render/adopted/servers.ts';
import type { Candidate } from './match.ts';
import type { FoundLines, SortedLines } from './sort-lines.ts';

interface Loopback extends Findings {
  /** The servers that a loopback line lists, and the block therefore omits. */
  readonly skipped: readonly Candidate[];
}

/** @param original the lines before an earlier adoption, whose block does not show whether the operator listed this host */
export function loopbackFindings(
  { known, candidates = [] }: FoundLines,
  { taken, moved, kept }: SortedLines,
  port: string,
  original: readonly ServerLine[],
): Loopback {
  const lines = [...kept, ...moved].filter(
    ({ line, server }) => server === undefined && isActiveLoopback(line),
  );
  if (lines.length === 0) return { vars: {}, notes: [], skipped: [] };
  const vars: Vars = new Map(Object.entries({ port, loopback: 'only' }));
  const own = lines.flatMap(({ line }) =>
    loopbackServers(line, candidates, vars).map((server) => ({ line, server })),
  );
  const servers = own.map(({ server }) => server);
  const hasBoth =
    known?.get('loopback') === 'second' ||
    servers.some((server) => taken.some((match) => match.server === server)) ||
    original.some((line) => known && !line.isReserve && serversAt(line, servers, known).length > 0);
  const notes = own.map(({ line, server }) =>
    warning(
      'static-own-line',
      `${quoted(line)} is ${hasBoth ? 'a second, static' : 'a static'} line for this host, so the drain of ${server.node} fails.`,
      `To make the host drainable, let the application listen on ${server.address}, and delete that line; reeve lists the host by that address.`,
    ),
  );
  return {
    vars: { loopback: hasBoth ? 'second' : 'only' },
    notes,
    skipped: hasBoth ? [] : servers,
  };
}

export function backupWarnings({ kept }: SortedLines, program: string): readonly Note[] {
  const names = new Set(kept.flatMap(({ line, server }) => (line.isBackup && server ? server.name : [])));
  if (names.size === 0) return [];
  const retries =
    program === 'haproxy'
      ? ' If a reload removes a lost active server, the connections that HAProxy is retrying fail instead of reaching a backup; the socket script avoids that (docs/load-balancers.md).'
      : '';
  return [
    warning(
      'backup-servers',
      `the selected members include backup servers (${listed([...names])}), but a member that joins later becomes an active server. In a database backend, it would be a second writer. Select only the active servers with a narrower -tag, such as -tag db=primary.${retries}`,
    ),
  ];
}
