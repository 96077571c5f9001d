import { JOBS_TAG } from '../../../src/api/jobs.ts';
import { SERVICES_TAG } from '../../../src/api/services.ts';
import { NO_BYTES } from '../../../src/base/bytes.ts';
import type { JobMessage, JobReply } from '../../../src/features/jobs/core/messages.ts';
import { encodeJobsTag } from '../../../src/features/jobs/core/tag.ts';
import { SETTINGS_TOPIC } from '../../../src/features/settings/core/messages.ts';
import { encodeDocument, type ServiceDocument } from '../../../src/runtime/catalog/document.ts';
import { SERVICES_TOPIC } from '../../../src/runtime/catalog/replica.ts';
import { keyResponseCodec } from '../../../src/serf/messages.ts';
import { InternalQuery } from '../../../src/serf/queries/params.ts';
import type { ReeveMembers } from '../fake-members.ts';

export const JOB = 'check';
export const QUERY = 'load';
const KEY = Buffer.alloc(32, 7);
export const KEY_TEXT = KEY.toString('base64');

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

export const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

const JOBS = encodeJobsTag([{ name: JOB, drain: false, reboot: false, signed: false }]);

/** The job succeeds at once, without output. */
export function startJob(request: Buffer, node: string): Buffer {
  const { term }: JobMessage<'job-start'> = JSON.parse(String(request));
  const record = { node, state: 'succeeded', round: 1, exitCode: 0, outputBytes: 0 } as const;
  return json({ term, record, revision: 1, output: '' } satisfies JobReply<'job-start'>);
}

function storeRun(request: Buffer): Buffer {
  const { term }: JobMessage<'job-store'> = JSON.parse(String(request));
  return json({ state: { term, revision: 1 } } satisfies JobReply<'job-store'>);
}

/** Healthy members with five tags, three services and a job each. They confirm every setting. */
export const SERVING_MEMBERS: ReeveMembers = {
  tagsOf(index) {
    const { digest } = DOCUMENTS[index % GROUPS] as ServiceDocument;
    return {
      rack: `r${index % 40}`,
      version: '1.2.3',
      [JOBS_TAG]: JOBS,
      [SERVICES_TAG]: `${digest}.${PASSING}`,
    };
  },
  topics: {
    [SERVICES_TOPIC]: (request) =>
      DOCUMENTS.find(({ digest }) => digest === String(request))?.bytes ?? NO_BYTES,
    [SETTINGS_TOPIC]: (request) => {
      const { digest, age } = JSON.parse(String(request));
      return json({ digest, age, isCurrent: true });
    },
    health: () => json({ problems: [] }),
    'drain-listing': () => json({}),
    'job-start': startJob,
    'job-store': storeRun,
  },
  responses: {
    [QUERY]: Buffer.from('0.15'),
    [InternalQuery.listKeys]: keyResponseCodec.encode({
      result: true,
      message: '',
      keys: [KEY_TEXT],
      primaryKey: KEY_TEXT,
    }),
  },
  key: KEY,
};
