import { describe, expect, it } from 'vitest';
import { applyPlainRule, isPlainUpgrade } from '../../../../src/agent/state/plain-rule.ts';

const PEER = { name: 'web1', address: { ip: '10.0.0.2', port: 7946 } };
const diskWith = (text?: string) => ({ read: () => (text === undefined ? undefined : Buffer.from(text)) });

describe('the state of an earlier release', () => {
  it.each([
    ['a member', { peers: [PEER], keyDigests: [] }, true],
    ['a host without saved peers', { peers: [] }, false],
    ['a host that has left', { peers: [], left: true }, false],
    ['a member that had a key', { peers: [PEER], keyDigests: ['digest'] }, false],
    ['a host that has applied the rule', { peers: [PEER], hasPlainRule: true }, false],
    ['a host whose join has failed', { peers: [], joinFailed: true }, false],
    ['a lone host that has left', { peers: [], left: true, wasAlone: true }, false],
    ['a host that has lost its state', { peers: [], stateLost: true }, false],
    ['a clone without a peer', { peers: [], formerName: 'web1' }, false],
  ])('of %s, %j, opens the host: %s', (_what, saved, isUpgrade) => {
    expect(isPlainUpgrade(diskWith(JSON.stringify(saved)), undefined)).toBe(isUpgrade);
  });

  it.each([undefined, '', '{', '{}', '{"peers":1}'])('does not open the host if the file is %j', (text) => {
    expect(isPlainUpgrade(diskWith(text), undefined)).toBe(false);
  });

  it.each([true, false])('opens the host only if the replaced process has met a peer: %s', (met) => {
    expect(isPlainUpgrade(diskWith(), { peers: { peers: [], met } })).toBe(met);
  });
});

async function started({ hasKey = false, isUpgrade = false, exists = false, isWritable = true }) {
  const file = { isPresent: exists };
  const warnings: string[] = [];
  const rule = await applyPlainRule({ hasKey, isUpgrade }, (text) => warnings.push(text), {
    exists: () => file.isPresent,
    create: async () => {
      if (!isWritable) throw new Error('read-only file system');
      file.isPresent = true;
    },
  });
  return { file, warnings, rule, state: () => [rule.isClosed(), rule.lacksFile()] };
}

it('opens a closed host as soon as the file exists, and only warns after it is deleted', async () => {
  const { file, state } = await started({});
  expect(state()).toEqual([true, false]);
  file.isPresent = true;
  expect(state()).toEqual([false, false]);
  file.isPresent = false;
  expect(state()).toEqual([false, true]);
});

it('needs no file with a key, and creates none', async () => {
  const { file, state } = await started({ hasKey: true, isUpgrade: true });
  expect([file.isPresent, ...state()]).toEqual([false, false, false]);
});

it('creates the file on an upgraded member', async () => {
  const { file, warnings, rule, state } = await started({ isUpgrade: true });
  expect([file.isPresent, rule.isRecorded, ...state()]).toEqual([true, true, false, false]);
  expect(warnings).toEqual([expect.stringContaining('Created /etc/reeve/plain')]);
});

it('keeps an upgraded member open if it cannot create the file, and tries again at the next start', async () => {
  const { warnings, rule, state } = await started({ isUpgrade: true, isWritable: false });
  expect([rule.isRecorded, ...state()]).toEqual([false, false, true]);
  expect(warnings).toEqual([expect.stringContaining('read-only file system')]);
});
