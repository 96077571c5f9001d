import { expect, it } from 'vitest';
import { CloneGuard } from '../../../../src/agent/state/clone-guard.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { testStores } from '../../../support/platform.ts';

/** Starts an agent's guard at 10.0.0.HOST. */
function start(directory: string, host: number, live = 2) {
  const stores = testStores(directory);
  let timer: (() => void) | undefined;
  const after = (_ms: number, action: () => void) => {
    timer = action;
    return () => {
      timer = undefined;
    };
  };
  const guard = new CloneGuard({ clock: { after }, nodeName: 'web1', stores } as never);
  const member = { addr: Uint8Array.of(10, 0, 0, host), port: 7946 };
  const cancel = guard.watch({ localMember: () => member, peerHealth: () => ({ live }) } as never);
  const run = {
    member,
    wait() {
      timer?.();
      return run;
    },
    vote(rival: number | undefined, isWon = false) {
      const address = rival === undefined ? undefined : { ip: `10.0.0.${rival}`, port: 7946 };
      guard.see({ type: 'vote', isWon, score: '', rival: address });
      return run;
    },
    async stop() {
      cancel();
      expect(timer).toBeUndefined();
      await stores.flush(10_000);
    },
  };
  return run;
}

async function stateOfHost(host: number): Promise<string> {
  const directory = folderOfTest();
  await start(directory, host).stop();
  return directory;
}

it('refuses to start after losing the name to an agent at its previous address', async () => {
  const state = await stateOfHost(3);
  await start(state, 4).vote(3).stop();
  expect(() => start(state, 4)).toThrow(/copy of web1, which was running at 10.0.0.3:7946/);
});

it('recognizes a copy that has first run without a network', async () => {
  const state = await stateOfHost(3);
  await start(state, 4, 1).wait().wait().stop();
  await start(state, 5).vote(3).stop();
  expect(() => start(state, 5)).toThrow(/copy of web1/);
});

it('recognizes the copy of a host that has moved while it was running', async () => {
  const state = folderOfTest();
  const original = start(state, 3);
  original.member.addr[3] = 7;
  await original.stop();
  await start(state, 4).vote(7).stop();
  expect(() => start(state, 4)).toThrow(/copy of web1/);
});

it.each([
  ['a win', 3, true],
  ['a loss to an address at which no agent answers', undefined, false],
  ['a loss to an address that it has never had', 9, false],
])('starts again after %s', async (_what, rival, isWon) => {
  const state = await stateOfHost(3);
  await start(state, 4).vote(rival, isWon).stop();
  expect(() => start(state, 4)).not.toThrow();
});

it('forgets the previous address once it has held the name among peers', async () => {
  const state = await stateOfHost(3);
  await start(state, 4).wait().stop();
  await start(state, 4).vote(3).stop();
  expect(() => start(state, 4)).not.toThrow();
});
