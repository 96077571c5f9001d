import { NO_BYTES, textOfBytes } from '../../base/bytes.ts';
import { Counters } from '../../base/counters.ts';
import type { Millis } from '../../base/machine.ts';
import type { Random } from '../../base/random.ts';
import type { MemberInfo } from '../../events/event.ts';
import { AnnouncedServices } from './announced-services.ts';
import { Catalog, type MemberSource } from './catalog.ts';
import type { ServiceDocument } from './document.ts';
import { Fetcher, type FetcherParts } from './fetcher.ts';
import { announcementOf } from './tag.ts';

/** The direct-channel topic that members use to request a service document by its digest. */
export const SERVICES_TOPIC = 'services';
export const FETCH_TIMEOUT_MS = 3_000;

const DIGEST_LENGTH = 22;

export interface ReplicaHost extends MemberSource, Pick<FetcherParts, 'memberCount' | 'anyPeer' | 'request'> {
  readonly random: Random;
  willReturn?(name: string): boolean;
  /** Returns a member that is known only from a roster. Of the catalog's methods, only `instancesOf` reports its services. */
  unlisted?(name: string): MemberInfo | undefined;
}

/** One node's copy of the services of all members. Real nodes and the simulator both run this state machine. */
export class ServiceReplica {
  readonly counters = new Counters();
  readonly statements = new AnnouncedServices();
  readonly catalog: Catalog;
  readonly #host: ReplicaHost;
  readonly #fetcher: Fetcher;

  constructor(host: ReplicaHost) {
    this.#host = host;
    this.catalog = new Catalog(host, this.statements);
    this.#fetcher = new Fetcher({
      ...host,
      counters: this.counters,
      sources: (digest) => this.statements.sources(digest),
      store: (document) => this.#store(document),
      unsupported: (member, digest) => {
        if (this.statements.markUnsupported(member, digest)) this.catalog.refresh([member]);
      },
    });
  }

  /** Reads the current state of members that were added, changed or removed. */
  membersChanged(now: Millis, names: readonly string[]): void {
    const missing = new Set(names.map((name) => this.#update(now, name)));
    for (const digest of missing) if (digest !== undefined) this.#fetcher.want(now, digest);
    this.catalog.refresh(names);
  }

  /** Sets this member's service document. Call this method before the services tag announces the document's digest. */
  setOwn(document: ServiceDocument | undefined): void {
    this.catalog.refresh(this.statements.setOwn(document));
  }

  /** Adds documents from before a restart. A document that no member announces is ignored. */
  restore(documents: readonly ServiceDocument[]): void {
    this.catalog.refresh(documents.flatMap((document) => this.statements.add(document)));
  }

  /** Answers another member's request. The reply is empty if this node does not have the document. */
  answer(request: Uint8Array): Uint8Array {
    if (request.length !== DIGEST_LENGTH) return NO_BYTES;
    return this.statements.document(textOfBytes(request))?.bytes ?? NO_BYTES;
  }

  /** Returns the alive members whose service document has been missing since `time` or earlier. */
  pendingSince(time: Millis): string[] {
    return this.#fetcher.missingSince(time).flatMap((digest) => this.statements.sources(digest));
  }

  nextDeadline(): Millis {
    return this.#fetcher.nextDeadline();
  }

  tick(now: Millis): void {
    this.#fetcher.tick(now);
  }

  /** Returns the digest of a document that must be fetched from the member. */
  #update(now: Millis, name: string): string | undefined {
    const unlisted = this.#host.unlisted?.(name);
    const digest = unlisted && announcementOf(unlisted)?.digest;
    if (digest !== undefined && this.statements.document(digest) === undefined)
      this.#fetcher.wantFromPeers(now, digest);
    return this.statements.update(name, unlisted ?? this.#host.member(name), this.#host.willReturn?.(name));
  }

  #store(document: ServiceDocument): boolean {
    if (!this.statements.hasCapacityFor(document)) {
      this.counters.add('drop:services-limit');
      return false;
    }
    if (document.problem !== undefined) this.counters.add('drop:services-document');
    this.catalog.refresh(this.statements.add(document));
    return true;
  }
}
