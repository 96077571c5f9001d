import type { MemberInfo } from '../../events/event.ts';
import type { ServiceDocument } from './document.ts';
import { isListed, NO_SERVICES, type Statement } from './instances.ts';
import { type Announcement, announcementOf } from './tag.ts';

/** The maximum total size of the service documents that a node stores for other members. */
export const MAX_STORED_BYTES = 32 * 1024 * 1024;

/** What this node knows about a member that has a services tag. */
interface Announcer {
  announced: Announcement;
  isAlive: boolean;
  /**
   * The document that the catalog uses for this member. The previous document stays in use until the newly announced
   * document has been fetched.
   */
  document: ServiceDocument | undefined;
  /**
   * The service definitions in use, with the last known health of each service. Undefined while the member's services
   * are unknown.
   */
  statement: Statement | undefined;
  /**
   * True if the member has answered that it does not support services. In that case, someone has set the member's
   * services tag manually.
   */
  isUnsupported: boolean;
}

/**
 * Tracks which document each member announces, and stores the documents for as long as a member uses those documents.
 */
export class AnnouncedServices {
  readonly #announcers = new Map<string, Announcer>();
  /**
   * The alive members that have a role but no services tag. If such a member starts to announce services, the instance
   * that is derived from the member's role stays listed while the member's service document is being fetched.
   */
  readonly #roleOnly = new Set<string>();
  readonly #stored = new Map<string, { readonly document: ServiceDocument; users: number }>();
  /** For each digest of a missing document, the names of the members that announce that digest. */
  readonly #waiting = new Map<string, Set<string>>();
  #own: ServiceDocument | undefined;
  #storedBytes = 0;
  #additions = 0;

  /** Counts the documents of other members that have been stored. */
  get additions(): number {
    return this.#additions;
  }

  get stored(): { readonly documents: number; readonly bytes: number } {
    return { documents: this.#stored.size, bytes: this.#storedBytes };
  }

  documents(): ServiceDocument[] {
    return [...this.#stored.values()].map(({ document }) => document);
  }

  document(digest: string): ServiceDocument | undefined {
    return this.#stored.get(digest)?.document ?? (this.#own?.digest === digest ? this.#own : undefined);
  }

  /** Returns the member's statement, or undefined if the member's services are not known yet. */
  of(member: MemberInfo): Statement | undefined {
    const announced = announcementOf(member);
    if (announced === undefined) return NO_SERVICES;
    const document = this.document(announced.digest);
    if (document === undefined) return this.#announcers.get(member.name)?.statement;
    return {
      definitions: document.definitions,
      health: announced.health,
      neverPassed: announced.neverPassed,
    };
  }

  /**
   * Returns the members from which a missing document can be requested: the alive members that announce the document's
   * digest.
   */
  sources(digest: string): string[] {
    return [...(this.#waiting.get(digest) ?? [])].filter((name) => this.#isPending(name));
  }

  pending(): string[] {
    return [...this.#waiting.keys()].flatMap((digest) => this.sources(digest));
  }

  /** The members whose document is invalid, each with the reason. */
  invalid(): (readonly [member: string, problem: string])[] {
    const invalid: [member: string, problem: string][] = [];
    for (const [name, { document, isAlive }] of this.#announcers)
      if (isAlive && document?.problem !== undefined) invalid.push([name, document.problem]);
    return invalid;
  }

  /**
   * Records the current state of a member. `member` is undefined if the member was removed. Returns the digest of the
   * member's document if that document must be fetched. The document of a member that stops and `willReturn` is kept.
   */
  update(name: string, member: MemberInfo | undefined, willReturn = false): string | undefined {
    const announced =
      member !== undefined && (isListed(member) || willReturn) ? announcementOf(member) : undefined;
    const isAlive = member?.status === 'alive';
    const hadRole = this.#roleOnly.delete(name);
    const known = this.#announcers.get(name);
    if (known !== undefined) this.#stopWaiting(name, known.announced.digest);
    if (announced === undefined) {
      if (known !== undefined) this.#use(known, undefined);
      this.#announcers.delete(name);
      if (isAlive && member.tags.has('role')) this.#roleOnly.add(name);
      return undefined;
    }
    const statement = hadRole ? NO_SERVICES : undefined;
    const announcer = known ?? { announced, isAlive, document: undefined, statement, isUnsupported: false };
    this.#announcers.set(name, announcer);
    // A failed member has returned with a different digest. Discard the member's old document, so that outdated
    // instances do not return to service.
    if (isAlive && !announcer.isAlive && announcer.document?.digest !== announced.digest)
      this.#use(announcer, undefined);
    Object.assign(announcer, { announced, isAlive, isUnsupported: false });
    const document = this.document(announced.digest);
    if (document !== undefined) {
      this.#use(announcer, document);
      return undefined;
    }
    this.#waiting.getOrInsert(announced.digest, new Set()).add(name);
    return isAlive ? announced.digest : undefined;
  }

  hasCapacityFor({ bytes }: ServiceDocument): boolean {
    return this.#storedBytes + bytes.length <= MAX_STORED_BYTES;
  }

  /**
   * Assigns a newly available document to the members that announce the document's digest. Returns the names of those
   * members.
   */
  add(document: ServiceDocument): string[] {
    const names = [...(this.#waiting.get(document.digest) ?? [])];
    this.#waiting.delete(document.digest);
    for (const name of names) this.#use(this.#announcers.get(name) as Announcer, document);
    return names;
  }

  /**
   * Sets this member's document. Also assigns the document to other members that announce the same digest, and returns
   * their names.
   */
  setOwn(document: ServiceDocument | undefined): string[] {
    this.#own = document;
    return document === undefined ? [] : this.add(document);
  }

  /**
   * Treats a member as having no services until the member next changes. Returns false if this node was not waiting for
   * the member's document.
   */
  markUnsupported(name: string, digest: string): boolean {
    const announcer = this.#announcers.get(name);
    if (announcer === undefined || this.#waiting.get(digest)?.has(name) !== true) return false;
    this.#use(announcer, undefined);
    Object.assign(announcer, { statement: NO_SERVICES, isUnsupported: true });
    return true;
  }

  #isPending(name: string): boolean {
    const announcer = this.#announcers.get(name);
    return announcer?.isAlive === true && !announcer.isUnsupported;
  }

  #stopWaiting(name: string, digest: string): void {
    const names = this.#waiting.get(digest);
    if (names?.delete(name) === true && names.size === 0) this.#waiting.delete(digest);
  }

  #use(announcer: Announcer, document: ServiceDocument | undefined): void {
    if (document !== undefined) this.#countUsers(document, 1);
    if (announcer.document !== undefined) this.#countUsers(announcer.document, -1);
    announcer.document = document;
    announcer.statement = document && {
      definitions: document.definitions,
      health: announcer.announced.health,
      neverPassed: announcer.announced.neverPassed,
    };
  }

  /** Updates a document's reference count. The document is stored while at least one member uses the document. */
  #countUsers(document: ServiceDocument, change: 1 | -1): void {
    const entry = this.#stored.get(document.digest) ?? { document, users: 0 };
    if (entry.users === 0) {
      this.#stored.set(document.digest, entry);
      this.#storedBytes += document.bytes.length;
      if (document !== this.#own) this.#additions += 1;
    }
    entry.users += change;
    if (entry.users === 0) {
      this.#stored.delete(document.digest);
      this.#storedBytes -= entry.document.bytes.length;
    }
  }
}
