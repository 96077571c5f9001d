import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { start as startLibraryNode } from '../../support/library-clusters.ts';

/** Drains hosts whose balancer has no jobs, and uses a state handler, DNS and a renderer with a missing template. */

const NET = '127.133.36';
const folder = folderOfFile();
const path = (name: string): string => join(folder, name);

const BALANCER = {
  dns_addr: `${NET}.1:8600`,
  dns_ttl: '1s',
  handlers: {
    pool: {
      kind: 'state',
      // The handler does not finish its first run until the test creates the file `gate`.
      run: `until [ -e ${path('gate')} ]; do sleep 0.05; done; cat > ${path('pool.json')}`,
      timeout: '2m',
      wait: { min: '0s' },
    },
  },
  renderers: {
    broken: {
      template: path('missing.liquid'),
      target: path('backend.cfg'),
      members: { tags: { role: 'db' }, service: 'in' },
    },
  },
};
const HOST = {
  drain_on_shutdown: false,
  jobs: {
    show: { run: `cat ${path('pool.json')}`, drain: true, drain_wait: '0s', signers: 'none' },
    patch: { run: 'exit 0; reboot', signers: 'none' },
  },
};

let lb: Daemon;
let web: Daemon;

function start(name: string, last: number, config: object, ...more: string[]): Promise<Daemon> {
  writeFileSync(path(`${name}.json`), JSON.stringify(config));
  const args = [LAN, `-config-file=${path(`${name}.json`)}`, `-state-dir=${path(name)}`, ...more];
  return startReeve({ name, ip: `${NET}.${last}`, args });
}

beforeAll(async () => {
  lb = await start('lb', 1, BALANCER);
  web = await start('web', 2, HOST, `-join=${lb.ip}`);
  await waitForMember(web, 'lb', 'alive');
});
afterAll(stopAll);

const detach = async (): Promise<string> => (await web.cli(['job', 'run', '-detach', 'show'])).stdout.trim();

async function targetOf(
  id: string,
  ...flags: string[]
): Promise<{ state: string; reason?: string; output: string }> {
  return JSON.parse((await web.cli(['job', 'status', '-json', ...flags, id])).stdout).targets[0];
}

const untilReason = (id: string, reason: string) =>
  expect.poll(async () => (await targetOf(id)).reason, { timeout: 60_000 }).toContain(reason);

describe('a drain', () => {
  it('runs the job only after a state handler has received the maintenance tag', async () => {
    const id = await detach();
    await untilReason(id, "lb: handler 'pool' is applying the change");
    writeFileSync(path('gate'), '');
    expect(await targetOf(id, '-follow')).toMatchObject({
      state: 'succeeded',
      output: expect.stringContaining(`run ${id} of job show`),
    });
    expect(readFileSync(path('pool.json'), 'utf8')).not.toContain(id);
  });

  it.each([
    ['show', 'no check to wait for on web'],
    ['patch', 'lacks "reboot": true'],
  ])('has a warning in the plan of the job %s', async (job, warning) => {
    expect((await web.cli(['job', 'run', '-dry-run', job])).stderr).toContain(warning);
  });

  it('is skipped at shutdown if drain_on_shutdown is false', async () => {
    expect((await web.cli(['maint', 'shutdown'])).stdout).toContain('is not drained');
    expect((await web.cli(['maint'])).stdout).toContain('web is in service');
  });

  it('with maint on -wait ends after the confirmation, or names the balancer', async () => {
    expect(await web.cli(['maint', 'on', '-wait', 'scale-in'])).toMatchObject({ code: 0 });
    expect(readFileSync(path('pool.json'), 'utf8')).toContain('scale-in');
    await web.cli(['maint', 'off']);
    await web.cli(['tags', '-set', 'role=db']);
    expect(await web.cli(['maint', 'on', '-wait', '-timeout=2s'])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/not confirmed within 2s by .*lb: /),
    });
    await web.cli(['maint', 'off']);
  });

  it('waits for a renderer that cannot start, and ends the maintenance when the run is cancelled', async () => {
    await web.cli(['tags', '-set', 'role=db']);
    const id = await detach();
    await untilReason(id, "lb: renderer 'broken' has a missing or invalid template");
    await web.cli(['job', 'cancel', id]);
    expect((await targetOf(id, '-follow')).state).toBe('not-started');
    await expect.poll(async () => (await web.cli(['members', '-name=web'])).stdout).not.toContain('maint');
  });

  it('does not wait for a confirmation from a program that uses the library', async () => {
    await web.cli(['tags', '-delete', 'role']);
    const program = await startLibraryNode('program', `${NET}.3`);
    await program.join([web.ip]);
    await waitForMember(web, 'program', 'alive');
    const id = await detach();
    await untilReason(id, 'members that cannot confirm a drain');
    await web.cli(['job', 'cancel', id]);
    expect((await targetOf(id, '-follow')).state).toBe('not-started');
  });

  it('removes a stopped host from a balancer that was down during the drain', async () => {
    const run = `cat > ${path('guarded.json')}`;
    const config = { handlers: { pool: { kind: 'state', run, guards: { max_removed: '1%' } } } };
    const pool = () => expect.poll(() => readFileSync(path('guarded.json'), 'utf8'), { timeout: 20_000 });
    const server = await start('retired', 4, {}, `-join=${web.ip}`);
    const balancer = await start('guarded', 5, config, `-join=${server.ip}`);
    const state = () => readFileSync(path('guarded/guards/handler-pool.json'), 'utf8');
    await expect.poll(state, { timeout: 20_000 }).toContain('retired');
    await balancer.stop();
    await waitForMember(server, 'guarded', 'left');
    expect(await server.cli(['maint', 'on', '-wait', '-timeout=1s'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Start the agent on guarded'),
    });
    await server.stop();
    await waitForMember(web, 'retired', 'left');
    await start('guarded', 5, config, `-join=${web.ip}`);
    await pool().toSatisfy((text: string) => text.includes('guarded') && !text.includes('retired'));
  });
});
