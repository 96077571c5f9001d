import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { reeveCli, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const newKey = () => randomBytes(32).toString('base64');
const meetsSeed = (agent) =>
  until('the seed', async () => /^seed .* alive/m.test((await agent.cli(['members'])).stdout));

describe('an agent that is recreated on its state directory, as a container is', () => {
  it('joins with a token that handlers and logs do not see, and keeps a rotated key', async () => {
    const folder = folderOfTest();
    const [first, second] = [newKey(), newKey()];
    const [keyring, seen, secret] = ['keyring', 'seen', 'secret'].map((name) => join(folder, name));
    writeFileSync(keyring, JSON.stringify([first]), { mode: 0o600 });
    writeFileSync(seen, '');
    const seed = await startReeve({ name: 'seed', ip: '127.138.36.1', args: [`-keyring-file=${keyring}`] });
    const [token] = (await seed.cli(['token'])).stdout.match(/\S{40,}/);
    const args = [`-state-dir=${folder}/volume`, '-log-level=debug', `-event-handler=env >> ${seen}`];
    const start = async (name, env) => {
      const agent = await startReeve({ name, ip: '127.138.36.2', args, env });
      await meetsSeed(agent);
      return agent;
    };

    const created = await start('c1', { REEVE_JOIN_TOKEN: token });
    await until('the handler', () => readFileSync(seen, 'utf8').includes('SERF_EVENT'));
    expect(readFileSync(seen, 'utf8') + created.logs()).not.toContain(token);
    for (const flag of [`-install=${second}`, `-use=${second}`, `-remove=${first}`])
      expect((await seed.cli(['keys', flag])).code).toBe(0);
    await created.stop();

    writeFileSync(secret, `${token}\n`);
    await (await start('c2', { REEVE_JOIN_TOKEN_FILE: secret })).stop();
    await start('c2', {});
  });

  it('refuses to start with a damaged token', async () => {
    const env = { REEVE_JOIN_TOKEN: 'nonsense' };
    const run = await reeveCli(['run', '-bind=127.138.36.3', `-state-dir=${folderOfTest()}`], { env });
    expect(run).toMatchObject({ code: 1, stderr: expect.stringContaining('Cannot use REEVE_JOIN_TOKEN') });
  });

  it('warns under a new name, also after a restart, until it has joined', async () => {
    const state = `-state-dir=${folderOfTest()}`;
    const start = (name, ...args) => startReeve({ name, ip: '127.138.36.5', args: [state, ...args] });
    const health = async (agent) => (await agent.cli(['health'])).stdout;
    await startReeve({ name: 'seed', ip: '127.138.36.4' });
    await (await start('c1', '-join=127.138.36.4')).stop();
    await (await start('c2')).stop();

    const alone = await start('c2');
    expect(await health(alone)).toMatch(/^WARNING.*belonged to c1.*--hostname/s);
    expect((await alone.cli(['health', '-ready', '-reachable'])).code).toBe(0);
    await alone.cli(['join', '127.138.36.4']);
    await until('the warning to end', async () => !(await health(alone)).includes('belonged to'));
  });
});
