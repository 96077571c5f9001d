import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { LAN, startReeve, startSerf, stopAll, waitForMember } from '../support/agents.ts';
import { folderOfTest } from '../support/folder.ts';
import { earlierProgram, hasCommit } from '../support/host/earlier-release.ts';
import { describeWithSerf } from '../support/interop.ts';
import { COMMITS } from '../support/releases.ts';

const RELEASE_0_10_0 = COMMITS['0.10.0'];
const [FIRST, CURRENT, SERF, OLD] = [1, 2, 3, 4].map((host) => `127.141.14.${host}`);

afterEach(stopAll);

describeWithSerf('a mixed cluster with Serf and 0.10.0', () => {
  it.runIf(hasCommit(RELEASE_0_10_0, 'the mixed cluster with 0.10.0'))(
    'finds its first host again after a reinstallation as Serf, and as 0.10.0',
    async () => {
      const folder = folderOfTest();
      const binary = earlierProgram(RELEASE_0_10_0, folder);
      chmodSync(binary, 0o755);
      const saved = join(folder, 'cluster.json');
      writeFileSync(saved, JSON.stringify({ retry_join: [FIRST] }));
      let first = await startReeve({ name: 'first', ip: FIRST, args: [LAN] });
      const current = await startReeve({
        name: 'current',
        ip: CURRENT,
        args: [LAN, `-config-file=${saved}`],
      });
      await waitForMember(current, 'first', 'alive');
      // Only the current agent has the first host's address, so only it can find that host again.
      const args = [LAN, `-join=${CURRENT}`];
      const members = [
        current,
        await startSerf({ name: 'serf', ip: SERF, args }),
        await startReeve({ name: 'old', ip: OLD, args, binary }),
      ];

      for (const reinstall of [
        () => startSerf({ name: 'second', ip: FIRST, args: [LAN] }),
        () => startReeve({ name: 'third', ip: FIRST, args: [LAN], binary }),
      ]) {
        for (const member of members) await waitForMember(member, first.name, 'alive', 60_000);
        await first.stop();
        for (const member of members) await waitForMember(member, first.name, 'left', 60_000);
        first = await reinstall();
      }
      for (const { name } of members) await waitForMember(first, name, 'alive', 60_000);
      expect(current.logs()).not.toContain('Not joining');
    },
    240_000,
  );
});
