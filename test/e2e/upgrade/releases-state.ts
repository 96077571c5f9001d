import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { parseState } from '../../../src/feature-api/guard-state.ts';
import type { SavedMember } from '../../../src/handlers/member-events/ledger-file.ts';
import { RpcClient } from '../../../src/index.ts';
import { startReeve, stopAll } from '../../support/agents.ts';
import { BadDisk, skipsBadDisk } from '../../support/bad-disk.ts';
import { folderOfTest } from '../../support/folder.ts';
import { publicJobs } from '../../support/public-jobs.ts';
import { frozenPath, frozenState, moveAddresses, recordsIn, releasesSince } from '../../support/releases.ts';

/** Checks that the agent reads all state stored by releases since 0.2.0. releases.test.ts covers keys, tags and runs. */

function withoutPeers(state: string): string {
  rmSync(join(state, 'peers.json'), { force: true });
  return state;
}

/** The file from which the warnings about lost events are restored. */
function lostEventsFile(state: string): string {
  const upToVersion2 = join(state, 'lost-events.json');
  return existsSync(upToVersion2) ? upToVersion2 : join(state, 'all-lost-events.jsonl');
}

/** Gives the records in a copied file the current time, because they expire. */
function renew(path: string): void {
  const text = readFileSync(path, 'utf8')
    .replace(path.endsWith('.jsonl') ? /"at":\d+/g : /"at":\d+/, `"at":${Date.now()}`)
    .replace(/(?<="started":")[^"]+/g, new Date().toISOString());
  writeFileSync(path, text);
}

/** Starts an agent with its own configuration, and returns a function that prints a command's output. */
async function start(name: string, ip: string, state: string, config: object, flags: string[] = []) {
  const file = join(dirname(state), 'agent.json');
  writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  const agent = await startReeve({
    name,
    ip,
    args: [`-config-file=${file}`, `-state-dir=${state}`, ...flags],
  });
  return async (...words: string[]) =>
    (await agent.cli(words, { env: { SERF_RPC_ADDR: `unix:${state}/rpc.sock` } })).stdout;
}

/** Starts web1. Its scripts append to the file `ran`, and its check never has a result. */
async function startOn(state: string, ip: string, within: readonly string[] = []) {
  const [file, ran] = [join(dirname(state), 'agent.json'), join(dirname(state), 'ran')];
  const duty = `[ $SERF_EVENT = duty-lost ] || echo $REEVE_DUTY $REEVE_DUTY_EPOCH >>${ran}`;
  const config = {
    history_age: '876000h',
    checks: { service: { run: 'sleep 50', timeout: '55s', interval: '60s' } },
    duties: { nightly: { run: duty, grace: '60s' }, vip: { run: duty, lease: '10s', voters: ['web1'] } },
    services: { web: { port: 8080 } },
    jobs: publicJobs({
      report: { run: `echo report >>${ran}` },
      upgrade: { run: `echo upgrade >>${ran}`, drain: true },
    }),
  };
  writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  const args = [`-config-file=${file}`, `-state-dir=${state}`, `-snapshot=${state}/empty.snapshot`];
  const agent = await startReeve({ name: 'web1', ip, within, args });
  return { agent, ran: () => (existsSync(ran) ? readFileSync(ran, 'utf8').trim().split('\n').sort() : []) };
}

/**
 * @param block the first three parts of the agents' addresses
 * @param choose selects from the releases that store a kind of state, oldest first
 */
export function testStoredState(
  block: string,
  choose: (releases: readonly string[]) => readonly string[],
): void {
  const since = (first) => choose(releasesSince(first));
  afterEach(stopAll);

  describe.each(since('0.2.0'))('the state directory of release %s', (release) => {
    const frozen = (name: string): string => frozenPath(release, `state/${name}`);
    const stored = (name: string) => JSON.parse(readFileSync(frozen(name), 'utf8'));

    it('restores its settings, registrations, maintenance, job runs and history', async () => {
      const state = withoutPeers(frozenState(release));
      const { agent, ran } = await startOn(state, `${block}.1`);
      const client = await RpcClient.connect({ address: { path: join(state, 'rpc.sock') } });
      onTestFinished(() => client.close());

      const [color] = stored('settings.json').copy.entries;
      expect((await client.call('settings')).settings).toEqual([
        { key: 'color', value: 'green', by: 'root', node: 'web1', at: new Date(color.at).toISOString() },
      ]);
      const { reason, by, since } = stored('maintenance.json');
      expect(await client.call('maint')).toMatchObject({ on: true, reason, by, since });
      const { registrations, maintenance } = stored('registered-services.json');
      expect((await client.services('api'))[0]?.instances).toMatchObject([registrations[0].request]);
      expect(JSON.stringify(await client.call('local-services'))).toContain(maintenance[0].since);

      const runs = readdirSync(frozen('coordinated-runs')).map(
        (name) => stored(`coordinated-runs/${name}`).saved,
      );
      expect(runs).toHaveLength(2);
      for (const { run, state: result, targets, endedAt } of runs) {
        const { id, job } = run.plan.request;
        const status = await client.call('job-status', { id, version: 0, waitMs: 0 });
        expect(status).toMatchObject({ state: result, plan: run.plan, targets, endedAt });
        const { output } = await client.call('job-output', { id, node: 'web1' });
        const expected =
          job === 'report' ? readFileSync(frozen(`job-runs/${id}.output`), 'utf8') : 'broken\n';
        expect(Buffer.from(output, 'base64').toString()).toBe(expected);
        // The target remembers that it has run the job, so a resume does not repeat it.
        await agent.cli(['job', 'resume', `-rpc-addr=unix:${state}/rpc.sock`, id]);
        expect((await client.call('job-status', { id, version: 0, waitMs: 0 })).state).toBe(result);
      }
      expect(ran()).toEqual([]);

      const history = recordsIn(frozen('history.jsonl'));
      const { stdout } = await agent.cli([
        'history',
        '-json',
        '-limit=1000',
        `-rpc-addr=unix:${state}/rpc.sock`,
      ]);
      expect(JSON.parse(stdout).entries).toEqual(expect.arrayContaining(history));
      expect(
        agent
          .logs()
          .split('\n')
          .filter((line) => /\[(WARN|ERR)\]/.test(line) && line.includes(state)),
      ).toEqual([]);
    });

    // These files expire, so the agent's clock is set to the time when they were written.
    it.skipIf(skipsBadDisk('the votes and duties of a release'))(
      'restores its check result, and its duties and votes with their epochs',
      async () => {
        const disk = await BadDisk.open(folderOfTest());
        onTestFinished(() => disk.close());
        cpSync(withoutPeers(frozenState(release)), disk.seen, { recursive: true });
        for (const name of ['maintenance.json', 'job-runs'])
          rmSync(join(disk.seen, name), { recursive: true });
        const { at, held } = stored('duties.json');
        disk.setClockOffset(Math.ceil((at - Date.now()) / 1_000));
        const { agent, ran } = await startOn(disk.path, `${block}.2`, disk.within);

        // The leased duty keeps its epoch only if the voter still reports that epoch as the highest.
        await expect.poll(ran, { timeout: 75_000 }).toEqual([`nightly ${held.nightly}`, `vip ${held.vip}`]);
        expect((await agent.members()).get('web1')?.tags).toMatchObject({ health: 'passing' });
      },
    );
  });

  describe.each(since('0.3.0'))('the peers and job units of release %s', (release) => {
    it('let the agent rejoin through its saved peers, without a snapshot', async () => {
      const state = frozenState(release);
      moveAddresses(state, `${block}.1`);
      await startReeve({ name: 'web2', ip: `${block}.12` });
      const { agent } = await startOn(state, `${block}.11`);
      await expect
        .poll(async () => (await agent.members()).get('web2')?.status, { timeout: 30_000 })
        .toBe('alive');
    });

    it('provide the result of a job whose unit exited during the upgrade', async () => {
      const state = join(folderOfTest(), 'state');
      mkdirSync(state, { mode: 0o700 });
      execFileSync('tar', ['-xzf', frozenPath(release, 'job-unit.tar.gz'), '-C', state]);
      const id = readdirSync(join(state, 'coordinated-runs'))[0].replace('.json', '');
      const { ran } = await startOn(state, `${block}.3`);
      await using client = await RpcClient.connect({ address: { path: join(state, 'rpc.sock') } });

      // The directory is deleted when the result has been saved.
      await expect.poll(() => readdirSync(join(state, 'job-units')), { timeout: 30_000 }).toEqual([]);
      expect(readFileSync(join(state, `job-runs/${id}.json`), 'utf8')).toContain('"exitCode":3');
      const { output } = await client.call('job-output', { id, node: 'web1' });
      expect(Buffer.from(output, 'base64').toString()).toBe('before\nafter\n');
      // The duties may have started by now.
      expect(ran().filter((line) => /report|upgrade/.test(line))).toEqual([]);
    });
  });

  describe.each(since('0.4.0'))('the roster of release %s', (release) => {
    it('restores the absent members with their tags', async () => {
      const state = frozenState(release);
      moveAddresses(state, `${block}.2`);
      renew(join(state, 'peers.json'));
      const { agent } = await startOn(state, `${block}.21`);
      const { stdout } = await agent.cli(['members', '-detailed', '-json']);
      const members: readonly { name: string }[] = JSON.parse(stdout).members;
      expect(Object.fromEntries(members.map((member) => [member.name, member]))).toMatchObject({
        web3: { status: 'failed', expected_back: true, tags: { role: 'web' } },
        web4: { status: 'left', expected_back: true, tags: { role: 'db' } },
      });
    });
  });

  describe.each(since('0.6.0'))("the handlers' record of release %s", (release) => {
    it('still belongs to the same handlers when their configuration is unchanged', async () => {
      const state = withoutPeers(frozenState(release));
      const [file, ip] = [join(dirname(state), 'agent.json'), `${block}.31`];
      const events = ['member-join', 'member-leave', 'member-failed'];
      const handlers = {
        list: { run: 'cat >/dev/null', events },
        stuck: { run: '[ $SERF_EVENT = member-join ]', events },
      };
      writeFileSync(file, JSON.stringify({ handlers }), { mode: 0o600 });
      const handlersAt = (address: string) =>
        recordsIn<SavedMember>(join(state, 'handler-members.jsonl'))
          .find(({ member }) => member.addr === address)
          ?.handlers.toSorted();
      const before = handlersAt('127.0.0.1');
      expect(before).toHaveLength(2);

      const args = [`-config-file=${file}`, `-state-dir=${state}`, `-snapshot=${state}/empty.snapshot`];
      await startReeve({ name: 'web1', ip, args });
      await expect.poll(() => handlersAt(ip), { timeout: 30_000 }).toEqual(before);
    });
  });

  it.each(since('0.7.0'))(
    'a container of release %s keeps the key and the label of its token',
    async (release) => {
      const key = Buffer.from('1'.repeat(32)).toString('base64');
      const peer = await startReeve({
        name: 'blue1',
        ip: `${block}.41`,
        args: ['-label=blue', `-encrypt=${key}`],
      });
      const args = [`-state-dir=${frozenState(release, 'container')}`, `-retry-join=${peer.ip}`];
      await startReeve({ name: 'blue2', ip: `${block}.42`, args });
      await expect.poll(async () => (await peer.members()).has('blue2'), { timeout: 60_000 }).toBe(true);
    },
  );

  it.each(since('0.8.0'))(
    'an event that was dismissed under release %s causes no warning',
    async (release) => {
      const state = withoutPeers(frozenState(release));
      renew(join(state, 'handler-runs.jsonl'));
      rmSync(lostEventsFile(state));
      const handlers = {
        migrate: { run: 'exit 3', events: ['user:migrate'] },
        purge: { run: 'exit 4', events: ['user:purge'] },
      };
      const ask = await start('web1', `${block}.51`, state, { handlers }, [
        `-snapshot=${state}/empty.snapshot`,
      ]);
      expect(await ask('handlers', 'log', 'purge')).toContain('failed');
      const health = await ask('health');
      expect(health).toContain('migrate');
      expect(health).not.toContain('purge');
    },
  );

  it.each(since('0.10.0'))('the count of lost events of release %s continues', async (release) => {
    const state = withoutPeers(frozenState(release));
    for (const path of [lostEventsFile(state), join(state, 'handler-runs.jsonl')]) renew(path);
    const handlers = { migrate: { run: 'exit 3', events: ['user:migrate'] } };
    const ask = await start('web1', `${block}.61`, state, { handlers });
    expect(await ask('health')).toContain('did not complete 1 earlier');
    await ask('event', '-coalesce=false', 'migrate', 'v8');
    await expect.poll(() => ask('health')).toContain('did not complete 2 earlier');
  });

  it.each(since('0.11.0'))(
    'the switch of release %s keeps its side and its idle members',
    async (release) => {
      const state = frozenState(release, 'switch');
      const [file, template, target] = ['agent.json', 'f.liquid', 'f'].map((name) =>
        join(dirname(state), name),
      );
      const guards = join(state, 'guards/renderer-f.json');
      const saved = {
        ...JSON.parse(readFileSync(guards, 'utf8').replace('/mnt/switched', target)),
        at: Date.now(),
      };
      expect(parseState(saved, saved.at).foreign.idle).toMatchObject([{ name: 'blue1' }]);
      writeFileSync(guards, JSON.stringify(saved).replaceAll('127.0.0.', `${block}.1`));
      writeFileSync(target, 'green1', { mode: 0o600 });
      // Only the guard keeps blue1, so the agent must refuse this change of sides.
      writeFileSync(template, '{{ members | only_active: "color", "blue" | map: "name" | join }}', {
        mode: 0o600,
      });
      const renderers = { f: { template, target, guards: { min_members: 2 } } };
      writeFileSync(file, JSON.stringify({ renderers }), { mode: 0o600 });
      const args = [`-config-file=${file}`, `-state-dir=${state}`, '-tag=color=green'];
      const agent = await startReeve({ name: 'green1', ip: `${block}.19`, args });
      await expect.poll(() => agent.logs()).toContain('no live member');
      expect(readFileSync(target, 'utf8')).toBe('green1');
    },
  );

  describe.each(since('2.0.0'))('the lost events, runs and services of release %s', (release) => {
    it('list every lost event', async () => {
      const handlers = { migrate: { run: 'exit 3', events: ['user:migrate'] } };
      const ask = await start('web1', `${block}.71`, withoutPeers(frozenState(release)), { handlers });
      expect(await ask('handlers', 'lost', 'migrate')).toMatch(/failed .* "v6"\n.*failed .* "v7"\n/);
    });

    it.each([
      ['keep a host from repeating its completed run', [], false],
      ['let a host that has not completed the run repeat it', ['catch-up.json'], true],
    ])('%s', async (_, missing, runs) => {
      const state = frozenState(release, 'caught-up');
      for (const name of missing) rmSync(join(state, name));
      const ran = join(dirname(state), 'ran');
      const ask = await start('app1', `${block}.72`, state, {
        checks: { app: { run: 'true', passes: 1 } },
        jobs: publicJobs({
          deploy: { run: `touch ${ran}`, drain: true, drain_wait: '100ms', catch_up: true },
        }),
      });
      const isHeld = async () => JSON.parse(await ask('maint', '-json')).maintenance[0].on;
      await expect.poll(isHeld, { timeout: 60_000 }).toBe(false);
      expect(existsSync(ran)).toBe(runs);
    });

    it('restore the services of a member that has failed', async () => {
      const state = frozenState(release, 'catalog');
      moveAddresses(state, `${block}.1`);
      renew(join(state, 'peers.json'));
      const ask = await start('lb', `${block}.115`, state, {});
      await expect.poll(() => ask('services', 'api'), { timeout: 30_000 }).toMatch(/api1 .*9002/);
    });
  });
}
