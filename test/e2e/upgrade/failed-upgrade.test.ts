import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { reeveCli, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { earlierProgram, hasCommit } from '../../support/host/earlier-release.ts';
import { COMMITS } from '../../support/releases.ts';

const PREVIOUS = COMMITS['2.0.0'];
const IP = '127.138.180.1';

afterEach(stopAll);

it.runIf(hasCommit(PREVIOUS, 'health after a failed upgrade'))(
  "warns while this release rejects the configuration of the previous release's agent",
  { timeout: 120_000 },
  async () => {
    const program = earlierProgram(PREVIOUS, folderOfTest());
    const folder = folderOfTest();
    const outdated = join(folder, 'outdated.json');
    const token = join(folder, 'token');
    // Only the previous release accepts a token with a space.
    writeFileSync(token, 'Bearer 0123456789abcdef0123456789abcdef', { mode: 0o600 });
    writeFileSync(outdated, JSON.stringify({ http_addr: `${IP}:7380`, http_token_file: token }));
    const flags = [
      `-bind=${IP}`,
      `-rpc-addr=${IP}:7373`,
      `-config-dir=${folder}`,
      `-state-dir=${folder}/state`,
    ];
    spawnReeve(['run', '-node=web1', ...flags], { program });
    const cli = (...args: string[]) => reeveCli(args, { env: { REEVE_RPC_ADDR: `${IP}:7373` } });
    await expect.poll(async () => (await cli('health', '-live')).code, { timeout: 30_000 }).toBe(0);

    const warning = { code: 1, stdout: expect.stringContaining('no agent will start at the next boot') };
    expect(await cli('health')).toMatchObject(warning);
    expect(await cli('health', '-all')).toMatchObject(warning);

    rmSync(outdated);
    expect(await cli('health')).toMatchObject({ code: 0 });
  },
);
