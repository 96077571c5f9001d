// The encoding of a member's service definitions (docs/protocol/services.md).

import * as s from '../../api/schema.ts';
import { definitionProblem, MAX_SERVICES, type ServiceDefinition } from '../../api/services.ts';
import { ipBytes, ipText, isWildcardIp } from '../../base/address.ts';
import { bytesOfText, textOfBytes } from '../../base/bytes.ts';
import { CodedError } from '../../base/errors.ts';
import { jsonIn } from '../../base/text.ts';
import { digestOf } from '../../wire/digest.ts';

export const MAX_DOCUMENT_BYTES = 64 * 1024;

/** All service definitions of a member. Members with the same definitions share one document. */
export interface ServiceDocument {
  readonly digest: string;
  readonly bytes: Uint8Array;
  /** The definitions, sorted by ID. The list is empty if the document is invalid. */
  readonly definitions: readonly ServiceDefinition[];
  /** The reason why the document is invalid. Undefined if the document is valid. */
  readonly problem: string | undefined;
}

export const NO_TAGS: readonly string[] = Object.freeze([]);

const DOCUMENT = s.object({
  services: s.list(
    s.object({
      id: s.text,
      name: s.text,
      port: s.number,
      address: s.text,
      tags: s.texts,
      weight: s.number,
      fallback: s.optional(s.flag),
    }),
  ),
});

/**
 * Encodes definitions in canonical form. The digest therefore does not depend on the order of the definitions or on the
 * spelling of names and addresses. Throws ERR_SERVICES_INVALID if other members would reject the document.
 */
export function encodeDocument(definitions: readonly ServiceDefinition[]): ServiceDocument {
  const sorted = [...definitions].sort((a, b) => (a.id < b.id ? -1 : 1));
  const bytes = bytesOfText(JSON.stringify({ services: sorted.map(canonical) }));
  const document = decodeDocument(bytes);
  const problem = listProblem(sorted) ?? document.problem;
  if (problem === undefined) return document;
  throw new CodedError('ERR_SERVICES_INVALID', `Cannot announce the services of this member: ${problem}`);
}

/** Decodes and validates a document that another member sent. This function never throws. Unknown keys are ignored. */
export function decodeDocument(bytes: Uint8Array): ServiceDocument {
  const digest = digestOf(bytes);
  const invalid = (problem: string) => ({ digest, bytes: new Uint8Array(0), definitions: [], problem });
  if (bytes.length > MAX_DOCUMENT_BYTES) {
    return invalid(
      `the definitions take ${bytes.length} bytes, and the limit is ${MAX_DOCUMENT_BYTES}; use fewer or shorter service tags`,
    );
  }
  const services = s.parse(DOCUMENT, jsonIn(textOfBytes(bytes)))?.services;
  if (services === undefined) return invalid('the document is not a JSON list of service definitions');
  const problem = listProblem(services);
  if (problem !== undefined) return invalid(problem);
  // The bytes are copied, because they may be a view of a much larger buffer.
  return { digest, bytes: new Uint8Array(bytes), definitions: services.map(canonical), problem };
}

function listProblem(definitions: readonly ServiceDefinition[]): string | undefined {
  if (definitions.length > MAX_SERVICES)
    return `there are ${definitions.length} services, and the limit is ${MAX_SERVICES}`;
  let previous = '';
  for (const definition of definitions) {
    const problem =
      definitionProblem(definition) ??
      (definition.id > previous ? undefined : 'the ID is used twice or is out of order');
    if (problem !== undefined) return `service ${JSON.stringify(definition.id.slice(0, 128))}: ${problem}`;
    previous = definition.id;
  }
  return undefined;
}

function canonical({
  id,
  name,
  port,
  address,
  tags,
  weight,
  fallback,
}: ServiceDefinition): ServiceDefinition {
  const ip = ipBytes(address);
  return {
    id,
    name: /[A-Z]/.test(name) ? name.toLowerCase() : name,
    port,
    // A service that listens on all addresses is reached at the member's address.
    address: isWildcardIp(address) ? '' : ((ip && ipText(ip)) ?? address),
    // Copy the array to save memory, because the parser's array has unused capacity.
    tags: tags.length === 0 ? NO_TAGS : tags.slice(),
    weight,
    ...(fallback === false && { fallback }),
  };
}
