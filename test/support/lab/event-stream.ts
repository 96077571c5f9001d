// Numbered user events that the hosts of a lab send continuously, and the record of each host's handlers.

import { expect } from 'vitest';
import type { Host } from './host.ts';

/** The file to which each kind of handler appends its payloads. */
const RECORDS = { named: '/srv/ran-named', entry: '/srv/ran-entry' };

const HANDLERS = JSON.stringify({
  handlers: { count: { events: ['user:count'], run: `cat >>${RECORDS.named}` } },
  event_handlers: [`user:count=cat >>${RECORDS.entry}`],
});

/** A command that meets a restart may fail. Its event may then run or not, but never twice. */
const SEND = `touch /srv/sent /srv/refused
for number in $(seq 3000); do
  [ ! -e /srv/stop ] || break
  payload=$(hostname)-$number
  reeve event -coalesce=false count $payload && echo $payload >>/srv/sent || echo $payload >>/srv/refused
  sleep 1
done
touch /srv/done`;

const linesOf = (host: Host, path: string): string[] => host.succeed(`cat ${path}`).split('\n').slice(0, -1);

/** Call this before the host's agent starts. */
export function addEventHandlers(host: Host): void {
  host.succeed(`echo '${HANDLERS}' >/etc/reeve/count.json`);
}

export function startSending(host: Host): void {
  host.succeed(`(${SEND}) </dev/null >/dev/null 2>&1 &`);
}

/** Stops the senders, and expects that each handler on each host has run once for every accepted event. */
export async function expectEachEventOnce(
  senders: readonly Host[],
  hosts: readonly Host[],
): Promise<{ accepted: number; refused: number }> {
  for (const host of senders)
    await host.succeedAsync('touch /srv/stop; until [ -e /srv/done ]; do sleep 0.2; done');
  const accepted = new Set(senders.flatMap((host) => linesOf(host, '/srv/sent')));
  for (const host of hosts) {
    for (const path of Object.values(RECORDS)) {
      const lost = (): string[] => [...accepted.difference(new Set(linesOf(host, path)))];
      await expect.poll(lost, { message: `lost in ${path} on ${host.name}`, timeout: 30_000 }).toEqual([]);
      expect(host.succeed(`sort ${path} | uniq -d`), `repeated in ${path} on ${host.name}`).toBe('');
    }
  }
  return {
    accepted: accepted.size,
    refused: senders.flatMap((host) => linesOf(host, '/srv/refused')).length,
  };
}
