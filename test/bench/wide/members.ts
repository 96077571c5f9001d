import { SERVICES_TAG } from '../../../src/api/services.ts';
import { NO_BYTES } from '../../../src/base/bytes.ts';
import { SETTINGS_TOPIC } from '../../../src/features/settings/core/messages.ts';
import { encodeDocument, type ServiceDocument } from '../../../src/runtime/catalog/document.ts';
import { SERVICES_TOPIC } from '../../../src/runtime/catalog/replica.ts';
import type { ReeveMembers } from '../fake-members.ts';

const GROUPS = 10;
/** The health field of the services tag, if up to three services pass. */
const PASSING = 'A';

const DOCUMENTS = Array.from({ length: GROUPS }, (_, group) =>
  encodeDocument(
    ['web', `api${group}`, `cache${group}`].map((name, at) => ({
      id: name,
      name,
      port: 8000 + at,
      address: '',
      tags: [],
      weight: 1,
    })),
  ),
);

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/** Healthy members with five tags and three services each. They confirm every setting. */
export const SERVING_MEMBERS: ReeveMembers = {
  tagsOf(index) {
    const { digest } = DOCUMENTS[index % GROUPS] as ServiceDocument;
    return { rack: `r${index % 40}`, version: '1.2.3', [SERVICES_TAG]: `${digest}.${PASSING}` };
  },
  topics: {
    [SERVICES_TOPIC]: (request) =>
      DOCUMENTS.find(({ digest }) => digest === String(request))?.bytes ?? NO_BYTES,
    [SETTINGS_TOPIC]: (request) => {
      const { digest, age } = JSON.parse(String(request));
      return json({ digest, age, isCurrent: true });
    },
    health: () => json({ problems: [] }),
  },
};
