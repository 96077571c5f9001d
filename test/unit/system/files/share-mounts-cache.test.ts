import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { filesOnShares } from '../../../../src/system/files/share-mounts.ts';

vi.mock('node:fs', async (original) => ({ ...(await original()), readFileSync: vi.fn() }));

it('parses the mount table again only if it has changed', () => {
  let now = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  const parse = vi.spyOn(String.prototype, 'matchAll');
  onTestFinished(() => void vi.restoreAllMocks());
  const onShares = (point: string) => {
    now += 1_000;
    vi.mocked(readFileSync).mockReturnValue(`2 1 0:1 / ${point} rw - nfs a:/b rw\n`);
    return filesOnShares(['/a/run', '/b/run']);
  };
  expect([onShares('/a'), onShares('/a'), onShares('/b')]).toEqual([['/a/run'], ['/a/run'], ['/b/run']]);
  expect(parse).toHaveBeenCalledTimes(2);
});
