import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { VERSION } from '../../../src/base/release.ts';
import { reeveCli, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { earlierProgram, hasCommit } from '../../support/host/earlier-release.ts';
import { PREVIOUS } from '../../support/releases.ts';

const IP = '127.138.180.1';

afterEach(stopAll);

it.runIf(hasCommit(PREVIOUS.commit, 'health after a failed upgrade'))(
  "warns while this release rejects the configuration of the previous release's agent",
  { timeout: 120_000 },
  async () => {
    const program = earlierProgram(PREVIOUS.commit, folderOfTest());
    const folder = folderOfTest();
    const invalid = join(folder, 'invalid.json');
    const flags = [
      `-bind=${IP}`,
      `-rpc-addr=${IP}:7373`,
      `-config-dir=${folder}`,
      `-state-dir=${folder}/state`,
    ];
    spawnReeve(['run', '-node=web1', ...flags], { program });
    const cli = (...args: string[]) => reeveCli(args, { env: { REEVE_RPC_ADDR: `${IP}:7373` } });
    await expect.poll(async () => (await cli('health', '-live')).code, { timeout: 30_000 }).toBe(0);

    // Both releases reject this file, but the running agent has not read it.
    writeFileSync(invalid, '{"unknown_key":true}');
    const warning = {
      code: 1,
      stdout: expect.stringContaining(`reeve ${VERSION} rejects the configuration`),
    };
    expect(await cli('health')).toMatchObject(warning);
    expect(await cli('health', '-all')).toMatchObject(warning);

    rmSync(invalid);
    // The agent reuses its last look at the configuration for 100 ms, and a command can be faster than that.
    await expect.poll(() => cli('health'), { timeout: 30_000 }).toMatchObject({ code: 0 });
  },
);
