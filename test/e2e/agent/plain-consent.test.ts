import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { PLAIN_FILE } from '../../../src/base/plain-file.ts';
import { encodeToken } from '../../../src/setup/join/token.ts';
import { reeveCli, spawnReeve, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const NO_CONSENT = { REEVE_PLAIN: '' };
const hasConsent = existsSync(PLAIN_FILE);
if (hasConsent) console.warn(`Skipped: agents without consent, because ${PLAIN_FILE} exists`);

describe.skipIf(hasConsent)('an agent without a key or consent', () => {
  it('refuses to start beyond loopback, before it writes any state', async () => {
    const state = join(folderOfTest(), 'state');
    const { code, stderr } = await reeveCli(['run', '-bind=192.0.2.1', `-state-dir=${state}`], {
      env: NO_CONSENT,
    });
    expect([code, existsSync(state)]).toEqual([1, false]);
    expect(stderr).toMatch(/no gossip key.*reeve keygen.*REEVE_PLAIN=1/);
  });

  it('starts on loopback', async () => {
    const agent = await startReeve({ name: 'trial', ip: '127.138.73.1', env: NO_CONSENT });
    expect([...(await agent.members()).keys()]).toEqual(['trial']);
  });

  it('is not promised a start by config check', async () => {
    const { code, stdout } = await reeveCli(['config', 'check', folderOfTest()], { env: NO_CONSENT });
    expect([code, stdout]).toEqual([0, expect.stringMatching(/^ok: no errors .* but .*REEVE_PLAIN=1/)]);
  });

  it.each([
    ['neither', '', 1, /no gossip key.*would not start/s],
    ['consent', '1', 0, /^ok: an agent would start/],
  ])("is judged by config check with the running agent's variables: %s", async (_, consent, code, text) => {
    const config = join(folderOfTest(), 'agent.json');
    writeFileSync(config, '{ "bind": "127.138.73.3" }');
    const flags = ['-node=web', `-config-file=${config}`, '-rpc-addr=none'];
    const agent = spawnReeve(['run', ...flags], { env: { REEVE_PLAIN: consent } });
    await until(() => agent.output().includes('agent running'), { context: agent.output });
    writeFileSync(config, '{ "bind": "192.0.2.1" }');
    const result = await reeveCli(['config', 'check', config], { env: NO_CONSENT });
    expect([result.code, result.stdout + result.stderr]).toEqual([code, expect.stringMatching(text)]);
  });

  it('is not refused by config check if a join token has left a key', async () => {
    const folder = folderOfTest();
    const config = join(folder, 'agent.json');
    writeFileSync(config, '{ "bind": "127.138.73.4" }');
    const token = encodeToken({
      key: new Uint8Array(32),
      label: '',
      addresses: [{ ip: '127.138.73.4', port: 7946 }],
    });
    const flags = ['-node=web', `-config-file=${config}`, `-state-dir=${folder}/state`, '-rpc-addr=none'];
    const agent = spawnReeve(['run', ...flags], { env: { ...NO_CONSENT, REEVE_JOIN_TOKEN: token } });
    await until(() => agent.output().includes('agent running'), { context: agent.output });
    writeFileSync(config, '{ "bind": "192.0.2.1" }');
    expect(await reeveCli(['config', 'check', config], { env: NO_CONSENT })).toMatchObject({ code: 0 });
  });

  it('does not replace a running agent', async () => {
    const config = join(folderOfTest(), 'agent.json');
    const rpc = '-rpc-addr=127.138.73.2:7373';
    writeFileSync(config, '{ "bind": "127.138.73.2" }');
    const agent = spawnReeve(['run', '-node=web', `-config-file=${config}`, rpc], { env: NO_CONSENT });
    await until(() => agent.output().includes('agent running'), { context: agent.output });
    writeFileSync(config, '{ "bind": "192.0.2.1" }');
    expect(await reeveCli(['restart', rpc])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/no gossip key.*keeps running/s),
    });
    expect((await reeveCli(['members', rpc])).stdout).toContain('alive');
  });
});
