import {
  type LocalService,
  SERVICES_TAG,
  type ServiceDefinition,
  type ServiceHealth,
} from '../../src/api/services.ts';
import { encodeDocument } from '../../src/runtime/catalog/document.ts';
import { tagValue } from '../../src/runtime/catalog/tag.ts';

/** A valid service definition whose name is its ID; `more` gives the fields that differ. */
export function definition(id: string, more: Partial<ServiceDefinition> = {}): ServiceDefinition {
  return { id, name: id, port: 8080, address: '', tags: [], weight: 1, ...more };
}

/** The document and the tag of a member with these services. A service is passing unless `health` lists its ID. */
export function statementOf(
  definitions: readonly ServiceDefinition[],
  health: Readonly<Record<string, ServiceHealth>> = {},
) {
  const document = encodeDocument(definitions);
  const services = definitions.map(
    (one): LocalService => ({ definition: one, health: health[one.id] ?? 'passing' }),
  );
  return { document, tags: { [SERVICES_TAG]: tagValue(document, services) } };
}
