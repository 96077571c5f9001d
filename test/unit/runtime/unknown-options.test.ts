import { expect, it, onTestFinished, vi } from 'vitest';
import { Cluster, memberJson } from '../../../src/index.ts';

it('starts with a warning if an option is unknown', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const options = { nodeName: 'a', bind: { ip: '127.0.0.1', port: 0 }, key: Buffer.alloc(16) };
  await using cluster = await Cluster.start(options);
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/'key'.*not encrypted.*'keys'/)]]);
  expect(memberJson(cluster.localMember())).toMatchObject({ name: 'a', addr: '127.0.0.1' });
});
