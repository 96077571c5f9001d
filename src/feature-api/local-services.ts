import { type LocalService, SERVICES_TAG } from '../api/services.ts';
import { CodedError } from '../base/errors.ts';
import { encodeDocument, type ServiceDocument } from '../runtime/catalog/document.ts';
import { neverPassedField, tagValue } from '../runtime/catalog/tag.ts';
import { type AgentTags, SERVICES_TAG_OWNER } from './agent-tags.ts';

/**
 * Announces this member's services to the cluster. If services are published before the node starts, the node's first
 * announcement includes them.
 */
export class LocalServices {
  readonly #tags: AgentTags;
  #document: ServiceDocument | undefined;
  #serve: ((document: ServiceDocument | undefined) => void) | undefined;

  constructor(tags: AgentTags) {
    this.#tags = tags;
  }

  /**
   * Sets the function that makes this member's service document available to other members. Call this method after the
   * node has started.
   */
  serveWith(serve: (document: ServiceDocument | undefined) => void): void {
    this.#serve = serve;
    serve(this.#document);
  }

  /** A dry run of `publish`. Throws the same errors, but changes nothing. */
  check(services: readonly LocalService[]): void {
    this.#tags.checkKept(SERVICES_TAG_OWNER, this.#encode(services).tags);
  }

  /**
   * Replaces all services of this member, and gossips the change without delay.
   *
   * @throws CodedError `ERR_SERVICES_INVALID` or `ERR_TAGS_SIZE`, in which case nothing changes
   */
  publish(services: readonly LocalService[]): void {
    const { document, tags } = this.#encode(services);
    const field = document && neverPassedField(document, services);
    const preferred = field ? new Map([[SERVICES_TAG, `${tags.get(SERVICES_TAG)}.${field}`]]) : tags;
    this.#tags.keep(SERVICES_TAG_OWNER, tags, { isUrgent: true, preferred });
    this.#document = document;
    this.#serve?.(document);
  }

  #encode(services: readonly LocalService[]) {
    if (services.length === 0) return { document: undefined, tags: new Map<string, string>() };
    if (!this.#tags.areGossiped) {
      throw new CodedError(
        'ERR_SERVICES_INVALID',
        "Cannot announce the services of this member: protocol version 2 does not gossip tags; set 'protocol' to 3 or higher",
      );
    }
    const document = encodeDocument(services.map(({ definition }) => definition));
    return { document, tags: new Map([[SERVICES_TAG, tagValue(document, services)]]) };
  }
}
