import { definitionProblem, MAX_SERVICES, SERVICES_TAG } from '../../../src/api/services.ts';
import { bytesOfText, textOfBytes } from '../../../src/base/bytes.ts';
import { decodeDocument, encodeDocument } from '../../../src/runtime/catalog/document.ts';
import { buildInstances } from '../../../src/runtime/catalog/instances.ts';
import { announcementOf } from '../../../src/runtime/catalog/tag.ts';
import { member } from '../../support/member.ts';
import { definition } from '../../support/services.ts';
import { hold, refusable, type Target } from '../target.ts';

const DOCUMENT = encodeDocument([
  definition('api', { address: '2001:db8::1', tags: ['blue', 'v=2'] }),
  definition('web', { address: '10.0.0.1', weight: 10 }),
]);

export const SERVICE_TARGETS: readonly Target[] = [
  {
    name: 'services-document',
    seeds: () => [DOCUMENT.bytes, encodeDocument([]).bytes],
    run: (input) => {
      const { definitions, problem } = decodeDocument(input);
      hold(problem === undefined || definitions.length === 0, 'an invalid document defines no services');
      hold(definitions.length <= MAX_SERVICES, 'the number of services is limited');
      hold(!definitions.some(definitionProblem), 'every accepted definition is valid');
      const again = refusable(() => encodeDocument(definitions))?.definitions ?? definitions;
      hold(JSON.stringify(again) === JSON.stringify(definitions), 'decoded definitions are canonical');
    },
  },
  {
    name: 'services-tags',
    seeds: () => [`${DOCUMENT.digest}.J\nWeb\n8080`, `${DOCUMENT.digest}.A.x\ndb.main\n0`].map(bytesOfText),
    run: (input) => {
      const [value = '', role = '', port = ''] = textOfBytes(input).split('\n');
      const peer = member('a', { tags: new Map(Object.entries({ [SERVICES_TAG]: value, role, port })) });
      const health = announcementOf(peer)?.health ?? '';
      const instances = buildInstances(peer, { definitions: DOCUMENT.definitions, health });
      hold(
        new Set(instances.map(({ id }) => id)).size === instances.length,
        'the IDs of a member are unique',
      );
      for (const instance of instances) {
        hold(/^[a-z0-9_.-]{1,63}$/.test(instance.name), 'a service name is safe in a configuration file');
        hold(instance.port >= 0 && instance.port <= 65_535, 'a port is in range');
      }
    },
  },
];
