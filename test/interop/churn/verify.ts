import type { MemberInfo } from '../../../src/events/event.ts';
import type { StreamedEvent } from '../../../src/servers/rpc/protocol.ts';
import { Processor } from './cpu-wait.ts';
import { type Host, isRunning, type Session, type Site } from './site.ts';

/** Compares what agents say with what is true. */

/** A death may be reported this long after it, and so shortly after the host is back. */
const LATE_MS = 30_000;
/** Everybody has to know of a death, of new tags or of an event after this long. */
const KNOWN_MS = 60_000;
/** Who joins somebody drops events that are under way, as Serf does. */
const JOIN_MS = 10_000;

interface Sent {
  readonly name: string;
  readonly by: Session;
  readonly at: number;
  readonly seen: Map<Session, number>;
}

/** Counts by whose agent says it and of whose agent, so that Serf's agents among each other are the measure. */
export class Tally {
  readonly counts = new Map<string, number>();

  add(...words: readonly string[]): void {
    const key = words.join(' ');
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }
}

export class Judge {
  /** What must not be, with the time of its first sight. */
  readonly wrong = new Map<string, { readonly atS: number; times: number }>();
  /** Deaths that were told when the host was just back. */
  readonly late = new Tally();
  /** The same while agents got no processor. */
  readonly starved = new Tally();
  readonly processor = new Processor();
  readonly judged = { events: 0, deliveries: 0, lists: 0 };
  readonly #from = performance.now();
  readonly #sent = new Map<string, Sent>();

  find(text: string): void {
    const known = this.wrong.get(text);
    if (known !== undefined) known.times += 1;
    else this.wrong.set(text, { atS: Math.round((performance.now() - this.#from) / 1000), times: 1 });
  }

  sent(name: string, by: Session): void {
    this.#sent.set(name, { name, by, at: performance.now(), seen: new Map() });
  }

  event(by: Session, event: StreamedEvent, hosts: readonly Host[]): void {
    if (event.type === 'user') {
      const seen = this.#sent.get(event.name)?.seen;
      seen?.set(by, (seen.get(by) ?? 0) + 1);
    } else if (event.type === 'member-failed' || event.type === 'member-leave') {
      for (const { name } of event.members) this.#accused(by, event.type, name, hosts);
    }
  }

  #accused(by: Session, type: string, name: string, hosts: readonly Host[]): void {
    const session = hosts.find((host) => host.name === name)?.session;
    if (!isRunning(session)) return;
    const whose = [by.host.maker.label, 'of', session.host.maker.label];
    // A leave may be forced at any time while the host is away.
    const since = type === 'member-failed' ? session.awaySince : session.startedAt;
    if (performance.now() - since < LATE_MS) this.late.add(...whose);
    else if (this.processor.wasMissing) this.starved.add(...whose);
    else this.find(`${by.host.name} reports ${type} of ${name}, which runs`);
  }

  /** Judges the events that everybody should have by now. */
  deliveries(site: Site): void {
    const now = performance.now();
    for (const { name, by, at, seen } of this.#sent.values()) {
      if (now - at < KNOWN_MS) continue;
      this.#sent.delete(name);
      for (const [session, times] of seen)
        if (times > 1) this.find(`${session.host.name} got the event ${name} ${times} times`);
      // What an agent says right before its end may stay unheard.
      if (by.endedAt < at + LATE_MS) continue;
      this.judged.events += 1;
      for (const { session } of site.hosts) {
        if (!isRunning(session) || session.settledAt > at - JOIN_MS) continue;
        this.judged.deliveries += 1;
        if (seen.has(session)) continue;
        const why = Math.abs(session.joinedAt - at) < JOIN_MS ? ', it was joining' : '';
        this.find(`${session.host.name} never got the event ${name} of ${by.host.name}${why}`);
      }
    }
  }

  /** Compares a list of members with what runs. */
  list(by: Session, members: readonly MemberInfo[], hosts: readonly Host[]): void {
    this.judged.lists += 1;
    const listed = new Map(members.map((member) => [member.name, member]));
    const now = performance.now();
    for (const { name, session, tag } of hosts) {
      if (session === undefined) continue;
      const { endedAt, settledAt } = session;
      const member = listed.get(name);
      const status = member?.status ?? 'unknown';
      if (!isRunning(session)) {
        if (now - endedAt > KNOWN_MS && status === 'alive')
          this.find(`${by.host.name} lists ${name} as alive, which ended long ago`);
      } else if (now - settledAt > LATE_MS) {
        if (status !== 'alive' && this.processor.wasMissing)
          this.starved.add(by.host.maker.label, 'of', session.host.maker.label);
        else if (status !== 'alive') this.find(`${by.host.name} lists ${name} as ${status}, which runs`);
        else if (now - tag.since > KNOWN_MS && member?.tags.get('n') !== tag.value)
          this.find(`${by.host.name} lists old tags of ${name}`);
      }
    }
  }
}
