// The `services` configuration key: the services that this member provides.

import { definitionProblem, MAX_SERVICE_WEIGHT, MAX_SERVICES, SERVICES_TAG } from '../../api/services.ts';
import { ipBytes, ipText } from '../../base/address.ts';
import { BlockError } from '../../base/block-error.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { BLOCKS, type Block, type BlockFields, decoded, type KeySpec } from '../../base/config-spec.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { nearest } from '../../base/suggest.ts';
import { encodeDocument } from '../../runtime/catalog/document.ts';
import { tagValue } from '../../runtime/catalog/tag.ts';
import { encodeTags, FIRST_PROTOCOL_WITH_TAGS } from '../../serf/members/tags.ts';
import type { ServiceSpec } from './local/spec.ts';

export const DEFAULT_WEIGHT = 1;

const SERVICE_FIELDS = {
  port: {
    type: 'int',
    min: 1,
    max: 65_535,
    defaultText: 'required',
    doc: 'The port on which the service listens.',
  },
  name: {
    type: 'string',
    defaultText: "the entry's key",
    doc: 'The name that clients look up. Give several entries the same name to run several instances of a service on this host.',
  },
  address: {
    type: 'string',
    defaultText: "this member's address",
    doc: "The IPv4 or IPv6 address of the service. `0.0.0.0` and `::` mean this member's address.",
  },
  tags: { type: 'strings', doc: 'Labels that select a subset of the instances, such as `blue`.' },
  weight: {
    type: 'int',
    min: 1,
    max: MAX_SERVICE_WEIGHT,
    default: DEFAULT_WEIGHT,
    doc: 'The share of traffic that this instance receives, relative to the other instances.',
  },
  checks: {
    type: 'strings',
    doc: 'Names of the checks that belong to this service. By default, such a check affects only its services, and not the health of the host.',
  },
  fallback: {
    type: 'bool',
    default: true,
    doc: 'If no instance is healthy, list this instance while it fails, provided that its checks have passed before. Set to `false` for a primary.',
  },
} as const satisfies BlockFields;

/** @throws CodedError `ERR_SERVICE` naming the service */
export function serviceSpecs(
  blocks: ReadonlyMap<string, Block>,
  checkNames: readonly string[],
): readonly ServiceSpec[] {
  if (blocks.size > MAX_SERVICES) {
    const text = `There are ${blocks.size} services, but the limit is ${MAX_SERVICES} per host. Remove some services`;
    throw new CodedError('ERR_SERVICE', text);
  }
  return [...blocks].map(([id, block]) => {
    const service = specOf(id, block);
    const problem = definitionProblem(service.definition) ?? unknownCheckProblem(service.checks, checkNames);
    if (problem !== undefined) throw new BlockError('ERR_SERVICE', id, `Service '${id}': ${problem}`);
    return service;
  });
}

/**
 * Returns an error message for the first name in `checks` that is not a configured check. Returns undefined if there is
 * no such name.
 */
export function unknownCheckProblem(checks: readonly string[], known: readonly string[]): string | undefined {
  const unknown = checks.find((check) => !known.includes(check));
  if (unknown === undefined) return undefined;
  const guess = nearest(unknown, known);
  const fix =
    guess === undefined ? "Define the check under the top-level key 'checks'" : `Did you mean '${guess}'?`;
  return `there is no check named '${unknown}', so the service could never be healthy. ${fix}`;
}

/**
 * Returns `tags` together with the tag that announces the services.
 * @throws CodedError `ERR_SERVICE`, `ERR_SERVICES_INVALID` or `ERR_TAGS_SIZE` if the services cannot be announced
 */
export function withServicesTag(
  services: readonly ServiceSpec[],
  tags: ReadonlyMap<string, string>,
  protocol: number,
): ReadonlyMap<string, string> {
  if (services.length === 0) return tags;
  if (protocol < FIRST_PROTOCOL_WITH_TAGS) {
    const text = `Services cannot be announced with protocol ${protocol}, which has no tags. Set 'protocol' to ${FIRST_PROTOCOL_WITH_TAGS} or higher`;
    throw new CodedError('ERR_SERVICE', text);
  }
  const value = tagValue(encodeDocument(services.map(({ definition }) => definition)), []);
  const all = new Map(tags).set(SERVICES_TAG, value);
  try {
    encodeTags(all, protocol);
  } catch (error) {
    const text = `There is no room for the tag '${SERVICES_TAG}', which announces the services: ${messageOf(error)}; use fewer or shorter member tags`;
    throw new CodedError('ERR_TAGS_SIZE', text, { cause: error });
  }
  return all;
}

export function loopbackNotes(address = ''): readonly string[] {
  if (!/^(?:127\.|::1$)/.test(ipText(ipBytes(address) ?? NO_BYTES) ?? '')) return [];
  return [
    `${address} is a loopback address, so clients on other hosts connect to themselves; omit the address to announce this member's`,
  ];
}

function specOf(id: string, block: Block): ServiceSpec {
  const {
    name = id,
    port = 0,
    address = '',
    tags = [],
    weight,
    fallback,
    checks = [],
  } = decoded(SERVICE_FIELDS, block);
  return {
    definition: { id, name, port, address, tags, weight, ...(!fallback && { fallback }) },
    checks: [...new Set(checks)],
  };
}

/**
 * Validates a service entry while the configuration file is being read, so that an error can report the entry's
 * position. The ID is validated later.
 */
function checkService(block: Block): string | undefined {
  if (!block.has('port')) return `'port' is required, such as "port": 8080`;
  return definitionProblem(specOf('id', block).definition);
}

export const SERVICE_KEYS = {
  services: {
    ...BLOCKS,
    doc: `The services that this member provides, by ID (at most ${MAX_SERVICES}); see [services.md](services.md).`,
    blocks: { noun: 'service', fields: SERVICE_FIELDS, check: checkService },
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
