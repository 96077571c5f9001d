import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { holdPort } from '../../../src/agent/restart/hold-port.ts';
import { NodeHandle } from '../../../src/runtime/node-handle.ts';
import { systemPlatform } from '../../../src/runtime/platform.ts';
import { SnapshotDisk } from '../../../src/runtime/snapshot/disk.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';

it('claims a held port only after it has opened the snapshot', needs('127.0.0.0/8'), async () => {
  const bind = { ip: '127.87.155.1', port: 7946 };
  const releasePort = holdPort(bind);
  const steps: string[] = [];
  const openSnapshot = (path: string) => SnapshotDisk.open(path).finally(() => steps.push('snapshot'));
  const node = await NodeHandle.start(
    { ...systemPlatform(), openSnapshot },
    {
      nodeName: 'a',
      bind,
      snapshot: { path: join(folderOfTest(), 'snapshot') },
      beforeBind() {
        steps.push('claim');
        return releasePort();
      },
    },
  );
  onTestFinished(() => node.shutdown());
  expect(steps).toEqual(['snapshot', 'claim']);
});
