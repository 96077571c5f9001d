// The value of the services tag, which is `DIGEST.HEALTH[.NEVER_PASSED]` (docs/protocol/services.md).

import { type LocalService, SERVICE_HEALTHS, SERVICES_TAG, type ServiceHealth } from '../../api/services.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { ServiceDocument } from './document.ts';

const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
/** One character holds six bits, and the health of a service takes two bits. */
const SERVICES_PER_CHAR = 3;
const FLAGS_PER_CHAR = 6;

/** `AAECAwQFBgcICQoLDA0ODw` */
const DIGEST_FIELD = String.raw`([\w-]{22})`;
/** `.A`, for up to three services */
const HEALTH_FIELD = String.raw`\.([\w-]{1,43})`;
/** `.B`, or nothing */
const NEVER_PASSED_FIELD = String.raw`(?:\.([\w-]{1,22}))?`;
/** Matches the tag's value. Any further fields are reserved for later releases. */
const TAG_VALUE = new RegExp(String.raw`^${DIGEST_FIELD}${HEALTH_FIELD}${NEVER_PASSED_FIELD}(?:\.|$)`);

export interface Announcement {
  readonly digest: string;
  /** The encoded health of each service, in the order of the document. */
  readonly health: string;
  /** One bit for each service, which is set if a check of the service has never passed. Empty if no bit is set. */
  readonly neverPassed: string;
}

/**
 * Builds the tag's value. The length depends only on the number of services, so a change of health can never make the
 * tags exceed their size limit.
 */
export function tagValue(
  { digest, definitions }: ServiceDocument,
  services: readonly LocalService[],
): string {
  const healthOf = new Map(services.map(({ definition, health }) => [definition.id, health]));
  const codes = definitions.map(({ id }) => SERVICE_HEALTHS.indexOf(healthOf.get(id) ?? 'failing'));
  let health = '';
  for (let at = 0; at < codes.length; at += SERVICES_PER_CHAR) {
    const [first = 0, second = 0, third = 0] = codes.slice(at, at + SERVICES_PER_CHAR);
    health += BASE64URL[first | (second << 2) | (third << 4)];
  }
  return `${digest}.${health}`;
}

/** Encodes the optional last field of the tag. The result is empty if the checks of all services have passed before. */
export function neverPassedField(
  { definitions }: ServiceDocument,
  services: readonly LocalService[],
): string {
  const ids = new Set(
    services.filter((service) => service.hasNeverPassed).map(({ definition }) => definition.id),
  );
  let field = '';
  for (let at = 0; at < definitions.length; at += FLAGS_PER_CHAR) {
    const group = definitions.slice(at, at + FLAGS_PER_CHAR);
    field += BASE64URL[group.reduce((bits, { id }, bit) => bits | (Number(ids.has(id)) << bit), 0)];
  }
  return field.replace(/A+$/, '');
}

export function hasNeverPassedAt(field: string, index: number): boolean {
  const char = field[Math.floor(index / FLAGS_PER_CHAR)] ?? 'A';
  return ((BASE64URL.indexOf(char) >> (index % FLAGS_PER_CHAR)) & 1) === 1;
}

/** Reads a member's services tag. Returns undefined if the tag is missing or malformed. */
export function announcementOf({ tags }: Pick<MemberInfo, 'tags'>): Announcement | undefined {
  const value = tags.get(SERVICES_TAG);
  const [, digest, health, neverPassed = ''] = (value === undefined ? null : TAG_VALUE.exec(value)) ?? [];
  return digest === undefined || health === undefined ? undefined : { digest, health, neverPassed };
}

/**
 * Returns the health of the service at position `index` in the document. If the tag has no value for that position, the
 * service counts as failing.
 */
export function healthAt(health: string, index: number): ServiceHealth {
  const char = health[Math.floor(index / SERVICES_PER_CHAR)];
  if (char === undefined) return 'failing';
  return SERVICE_HEALTHS[(BASE64URL.indexOf(char) >> (2 * (index % SERVICES_PER_CHAR))) & 3] ?? 'failing';
}
