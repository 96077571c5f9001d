import { describe, expect, it } from 'vitest';
import { ownDisk } from '../../../../src/agent/state/owner.ts';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import { virtualHost } from '../../../support/platform.ts';

const LIVE = new AbortController().signal;
const STATE = ['job-runs/a.json', 'lost-events.json', 'maintenance.json', 'settings.json', 'votes.json'];

function directoryOf(owner: string | undefined) {
  const host = virtualHost();
  const files = new Map(STATE.map((name) => [name, bytesOfText('{}')]));
  if (owner !== undefined) files.set('node.json', bytesOfText(JSON.stringify({ name: owner })));
  host.disk.replace(files);
  const warn = (text: string) => host.warnings.push(text);
  return { host, ...ownDisk(host.spawn().process.disk('/state'), 'web2', Date.UTC(2026, 4, 1), warn) };
}

describe('ownDisk', () => {
  it.each([undefined, 'web2'])('adopts a directory whose owner is %s', async (owner) => {
    const { host, disk, claim } = directoryOf(owner);
    if (claim !== undefined) await host.finish(claim(LIVE));
    expect(STATE.filter((name) => disk.read(name) === undefined)).toEqual([]);
    expect([host.disk.durableJson('node.json'), host.warnings]).toMatchObject([{ name: 'web2' }, []]);
  });

  it("sets another node's state aside, keeps the cluster settings, and logs the files", async () => {
    const { host, claim } = directoryOf('web1');
    await host.finish(claim!(LIVE));
    const aside = ['job-runs/a.json', 'lost-events.json', 'maintenance.json', 'votes.json'].map(
      (name) => `set-aside/20260501T000000Z/${name}`,
    );
    expect([...host.disk.files.keys()].sort()).toEqual(['node.json', ...aside, 'settings.json']);
    expect(host.warnings).toEqual([
      expect.stringMatching(/node web1.*job-runs, lost-events.json, maintenance.json, votes.json/),
    ]);
  });

  it('includes the file with the new name in the steps that undo a rename', () => {
    expect(directoryOf('web1').host.warnings).toEqual([
      expect.stringContaining('move the files back, delete node.json and start the agent as web1'),
    ]);
  });

  it('hides that state on a read-only disk, and does not mix new state with it', async () => {
    const { host, disk } = directoryOf('web1');
    const vote = () => host.finish(disk.write('votes.json', bytesOfText('{"own": true}'), LIVE));
    host.disk.isReadOnly = true;
    await expect(vote()).rejects.toThrow('read-only');
    expect([disk.read('votes.json'), disk.list('job-runs')]).toEqual([undefined, []]);
    host.disk.isReadOnly = false;
    await vote();
    expect(host.disk.durableJson('votes.json')).toEqual({ own: true });
    expect(host.disk.durableJson('set-aside/20260501T000000Z/votes.json')).toEqual({});
  });
});

it("keeps a vote's reserved space on a full disk after a rename", async () => {
  const { host, disk } = directoryOf('web1');
  for (const isFull of [false, true]) {
    host.disk.isFull = isFull;
    await host.finish(disk.write('votes.json', bytesOfText(JSON.stringify({ isFull })), LIVE, true));
  }
  expect(host.disk.durableJson('votes.json')).toEqual({ isFull: true });
});
