import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../../src/index.ts';
import { start } from '../../support/library-clusters.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

const folder = mkdtempSync(join(tmpdir(), 'library-snapshot-'));
afterAll(() => removeFolder(folder));

const status = (node: Cluster, name: string): string | undefined =>
  node.members().find((member) => member.name === name)?.status;

describe('a library node with a snapshot', () => {
  it('rejoins by itself after it was shut down without a leave, and not after a leave', async () => {
    const snapshot = { path: join(folder, 'a') };
    const peer = await start('peer', '127.100.30.1');
    const first = await start('node', '127.100.30.2', { snapshot });
    await first.join(['127.100.30.1']);
    await until('a status', () => status(first, 'peer') === 'alive', 20_000);
    await first.shutdown();
    // A shutdown waits only one second for the disk.
    const written = (): string => readFileSync(snapshot.path, 'utf8');
    await expect.poll(written).toContain('alive: peer 127.100.30.1:7946\n');

    const second = await start('node', '127.100.30.2', { snapshot });
    expect(second.remembered()).toEqual([{ name: 'peer', address: { ip: '127.100.30.1', port: 7946 } }]);
    await until('a status', () => status(second, 'peer') === 'alive', 20_000);
    await second.leave();
    await second.shutdown();
    // A push/pull during the leave can advance the clock again.
    await expect.poll(written).toMatch(/^leave\n(clock: \d+\n)+$/m);
    await until('a status', () => status(peer, 'node') === 'left', 20_000);

    const third = await start('node', '127.100.30.2', { snapshot });
    // A rejoin begins during the start, so it would finish before this push/pull of the node with itself.
    await third.join(['127.100.30.2']);
    expect(third.remembered()).toEqual([]);
    expect(third.members().map(({ name }) => name)).toEqual(['node']);
  });

  it('does not start if the path is not a file, and leaves the port free', async () => {
    const path = folder;
    await expect(start('node', '127.100.31.1', { snapshot: { path } })).rejects.toMatchObject({
      code: 'ERR_SNAPSHOT',
    });
    await start('node', '127.100.31.1');
  });

  it('stopped while it is still starting leaves nothing open', async () => {
    const controller = new AbortController();
    const snapshot = { path: join(folder, 'b') };
    const starting = start('node', '127.100.32.1', { snapshot, signal: controller.signal });
    controller.abort(new Error('changed my mind'));
    await expect(starting).rejects.toThrow('changed my mind');
    await start('node', '127.100.32.1', { snapshot });
  });
});
