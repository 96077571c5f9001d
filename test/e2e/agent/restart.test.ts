import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const linesOf = (path: string): string[] =>
  existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];

/** True if the process exists and is not a zombie. */
const isRunning = (pid: number): boolean => {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
};

describe('reeve restart', () => {
  it("counts the features' tags of the new configuration, not those of the old one", async () => {
    const config = join(folderOfTest(), 'web.json');
    const services = { web: { port: 80 } };
    writeFileSync(config, JSON.stringify({ services, duties: { nightly: {} } }));
    const web = await startReeve({ name: 'web', ip: '127.138.31.40', args: [`-config-file=${config}`] });
    await web.cli(['tags', '-set', `temporary=${'x'.repeat(240)}`]);
    const tags = { long: 'x'.repeat(245) };
    writeFileSync(config, JSON.stringify({ tags }));
    expect(await web.cli(['restart'])).toMatchObject({ code: 0 });
    writeFileSync(config, JSON.stringify({ tags, services }));
    expect(await web.cli(['restart'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('512 bytes'),
    });
    await web.cli(['tags', '-delete', 'temporary']);
    expect(await web.cli(['restart'])).toMatchObject({ code: 0 });
  });

  it('shortens the reason for maintenance if the new tags need its room', async () => {
    const config = join(folderOfTest(), 'web.json');
    writeFileSync(config, '{}');
    const web = await startReeve({ name: 'web', ip: '127.138.31.41', args: [`-config-file=${config}`] });
    await web.cli(['tags', '-set', `temporary=${'x'.repeat(430)}`]);
    await web.cli(['maint', 'on', 'r'.repeat(40)]);
    expect((await web.cli(['members'])).stdout).toContain('maint=rrr');
    writeFileSync(config, JSON.stringify({ tags: { long: 'x'.repeat(30) } }));
    expect(await web.cli(['restart'])).toMatchObject({ code: 0 });
    expect((await web.cli(['members'])).stdout).toContain('maint=on');
  });

  it('keeps membership, run-time state and events without a state directory, and dies with the original PID', async () => {
    const folder = folderOfTest();
    const [config, peerLog, webLog] = [join(folder, 'web.json'), join(folder, 'peer'), join(folder, 'web')];
    writeFileSync(config, '{}');
    const peer = await startReeve({
      name: 'peer',
      ip: '127.138.31.1',
      args: [LAN, `-event-handler=member-leave,member-failed=cat >> ${peerLog}`],
    });
    const web = await startReeve({
      name: 'web',
      ip: '127.138.31.2',
      args: [LAN, `-config-file=${config}`, `-event-handler=user,member-join=cut -f1 >> ${webLog}`],
    });
    await web.cli(['join', peer.ip]);
    await web.cli(['tags', '-set', 'colour=blue']);
    await web.cli(['maint', 'on']);
    await until('the join handler', () => linesOf(webLog).includes('peer'));

    writeFileSync(config, '{"nope":1}');
    expect(await web.cli(['restart'])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/nope.*the agent keeps running/s),
    });
    // These tags fit the limit, but not together with the temporary one.
    await web.cli(['tags', '-set', `long=${'x'.repeat(250)}`]);
    writeFileSync(config, JSON.stringify({ tags: { longer: 'x'.repeat(300) } }));
    expect(await web.cli(['restart'])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/limit of 512 bytes.*tags -delete.*the agent keeps running/s),
    });
    await web.cli(['tags', '-delete', 'long']);
    expect(await web.cli(['restart'])).toMatchObject({ code: 0 });
    writeFileSync(config, '{"tags":{"release":"new"},"event_hold":"1s"}');

    await using client = await RpcClient.connect({ address: { host: peer.ip, port: 7373 } });
    const sent: string[] = [];
    const restartDuringEvents = async (): Promise<number> => {
      let isOver = false;
      const restarted = web.cli(['restart']).finally(() => {
        isOver = true;
      });
      while (!isOver) {
        const payload = `event-${sent.length}`;
        sent.push(payload);
        await client.event('deploy', Buffer.from(payload), false);
        await until(`the run for ${payload}`, () => linesOf(webLog).includes(payload));
      }
      const { code, stdout, stderr } = await restarted;
      expect(code, stderr).toBe(0);
      return Number(/process (\d+)/.exec(stdout)?.[1]);
    };
    const first = await restartDuringEvents();
    const second = await restartDuringEvents();
    await until('the exit of the replaced process', () => !isRunning(first));

    await waitForMember(web, 'peer', 'alive');
    expect((await web.cli(['members', '-name=web'])).stdout).toMatch(/colour=blue.*maint=.*release=new/);
    // With this `event_hold`, the agent delays an event like a join event, so a repeated join would be logged by now.
    await client.event('deploy', Buffer.from('last'), true);
    await until('the last event', () => linesOf(webLog).includes('last'));
    expect(linesOf(webLog).sort()).toEqual([...sent, 'last', 'peer', 'web'].sort());
    expect(linesOf(peerLog)).toEqual([]);

    web.kill('SIGKILL');
    await until('the exit of the current agent', () => !isRunning(second));
  });

  it('names a Node.js that is too old, and keeps the agent', async () => {
    const preload = join(folderOfTest(), 'version.cjs');
    writeFileSync(preload, '');
    const web = await startReeve({
      name: 'web',
      ip: '127.138.31.42',
      env: { NODE_OPTIONS: `--require=${preload}` },
    });
    writeFileSync(preload, "Object.defineProperty(process.versions, 'node', { value: '24.1.0' });");
    const { code, stderr } = await web.cli(['restart']);
    expect([code, stderr]).toEqual([
      1,
      expect.stringContaining('is Node.js 24.1.0, on which reeve cannot run'),
    ]);
    writeFileSync(preload, '');
    expect(await web.cli(['restart'])).toMatchObject({ code: 0 });
  });

  it('on all hosts at once causes no failure report', async () => {
    const agents = await Promise.all(
      [1, 2, 3, 4].map((n) => startReeve({ name: `all${n}`, ip: `127.138.32.${n}`, args: [LAN] })),
    );
    const allListAll = () =>
      Promise.all(agents.flatMap((agent) => agents.map(({ name }) => waitForMember(agent, name, 'alive'))));
    await agents[0].cli(['join', ...agents.slice(1).map(({ ip }) => ip)]);
    await allListAll();
    const hasAccepted = ({ ip }) =>
      execFileSync('ss', ['-Htn', 'state', 'established', 'src', `${ip}:7946`]).length > 0;
    await until('a liveness connection to each agent', () => agents.every(hasAccepted));
    // An agent opens one more connection per second, and a connection counts after one second.
    await sleep(3_500);

    const restarts = await Promise.all(agents.map((agent) => agent.cli(['restart'])));
    expect(restarts.map(({ code }) => code)).toEqual([0, 0, 0, 0]);
    // A fast failure check would have ended by then.
    await sleep(2_000);
    await allListAll();
    for (const agent of agents) expect(agent.logs()).not.toContain('EventMemberFailed');
  });

  it('starts with the configuration of a reload that arrived while the restart waited for a job', async () => {
    const folder = folderOfTest();
    const [config, events, go] = ['web.json', 'events', 'go'].map((name) => join(folder, name));

    const jobs = {
      backup: { run: `echo job >>${events}; until [ -f ${go} ]; do sleep 0.1; done`, signers: 'none' },
    };
    writeFileSync(config, JSON.stringify({ jobs, services: { old: { port: 1 } } }));
    const web = await startReeve({
      name: 'web',
      ip: '127.138.31.3',
      args: [`-config-file=${config}`, `-state-dir=${join(folder, 'state')}`],
    });
    await web.cli(['job', 'run', '-detach', 'backup']);
    await until('the job', () => linesOf(events).includes('job'));
    const restarted = web.cli(['restart']);
    await until('the restart to wait', () => web.logs().includes('The restart waits for job'));

    const duties = { cron: { run: `echo $SERF_EVENT >>${events}`, lease: '10s' } };
    writeFileSync(config, JSON.stringify({ jobs, duties }));
    web.kill('SIGHUP');
    await until('the duty', () => linesOf(events).includes('duty-acquired'), 40_000);
    writeFileSync(events, '');
    writeFileSync(go, '');
    expect(await restarted).toMatchObject({ code: 0 });

    expect((await web.cli(['services'])).stdout).not.toMatch(/old/);
    expect((await web.cli(['duty'])).stdout).toMatch(/cron.*web/);
    expect(linesOf(events)).not.toContain('duty-lost');
    // The new process has not needed a reload of its own.
    expect(web.logs().match(/Reloading configuration/g)).toHaveLength(1);
  });
});
