import { expect, it, onTestFinished } from 'vitest';
import { SERVICES_TAG } from '../../../src/api/services.ts';
import { encodeDocument } from '../../../src/runtime/catalog/document.ts';
import { NodeHandle } from '../../../src/runtime/node-handle.ts';
import type { NodeOptions } from '../../../src/runtime/node-options.ts';
import { systemPlatform } from '../../../src/runtime/platform.ts';
import { needs } from '../../support/machine.ts';

async function start(n: number, options: Partial<NodeOptions> = {}): Promise<NodeHandle> {
  const bind = { ip: `127.87.154.${n}`, port: 7946 };
  const cluster = await NodeHandle.start(systemPlatform(), { nodeName: `n${n}`, bind, ...options });
  onTestFinished(() => cluster.shutdown());
  return cluster;
}

it(
  'reports the missing documents of restored members as soon as the node has started',
  needs('127.0.0.0/8'),
  async () => {
    const document = encodeDocument([{ id: 'api', name: 'api', port: 80, address: '', tags: [], weight: 1 }]);
    await start(1, { tags: new Map([[SERVICES_TAG, `${document.digest}.A`]]) });
    const before = await start(2);
    await before.join(['127.87.154.1']);
    await before.shutdownForRestart();
    const after = await start(2, { resume: before.resumeState().node });
    expect(after.services.pending()).toEqual(['n1']);
    after.serviceReplica.restore([document]);
    expect(after.services.pending()).toEqual([]);
    expect(after.services.names()).toEqual(['api']);
  },
);
