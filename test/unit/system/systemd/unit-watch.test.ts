import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { UnitProperties } from '../../../../src/system/systemd/unit-state.ts';
import { unitTraces } from '../../../../src/system/systemd/unit-traces.ts';
import { RUNNING, type UnitState, UnitWatch } from '../../../../src/system/systemd/unit-watch.ts';
import { folderOfTest } from '../../../support/folder.ts';

const STOPPED: UnitState = { activity: 'stopped', mayBeRestarting: false };
const INACTIVE: UnitProperties = {
  Id: 'haproxy.service',
  ActiveState: 'inactive',
  SubState: 'dead',
  Job: '',
  Type: 'notify',
  TriggeredBy: '',
  Slice: 'system.slice',
  ControlGroup: '',
  MainPID: '0',
  InvocationID: '',
  StateChangeTimestampMonotonic: '0',
};

/** A host whose systemd has one unit, with the files that systemd and the kernel keep for it. */
class FakeSystemd {
  unit = INACTIVE;
  now = 100_000;
  queries = 0;
  readonly #root = folderOfTest();
  readonly #mount: string;
  readonly #watch: UnitWatch;

  constructor(mount = 'sys/fs/cgroup') {
    this.#mount = join(this.#root, mount);
    mkdirSync(join(this.#mount, 'system.slice'), { recursive: true });
    mkdirSync(join(this.#root, 'run/systemd/units'), { recursive: true });
    const query = async (): Promise<UnitProperties> => {
      this.queries += 1;
      return this.unit;
    };
    const clock = { now: () => this.now, hostNow: () => this.now };
    this.#watch = new UnitWatch(clock, query, (unit) => unitTraces(unit, this.#root));
  }

  start(pid: number, ActiveState = 'active', group = '/system.slice/haproxy.service'): void {
    this.unit = { ...this.unit, ActiveState, SubState: 'running', ControlGroup: group, MainPID: String(pid) };
    mkdirSync(join(this.#mount, group), { recursive: true });
    writeFileSync(join(this.#mount, group, 'cgroup.procs'), `${pid}\n${pid + 1}\n`);
  }

  startWithoutProcess(): void {
    this.unit = { ...INACTIVE, Type: 'oneshot', ActiveState: 'active', SubState: 'exited' };
    symlinkSync('1f', join(this.#root, 'run/systemd/units/invocation:haproxy.service'));
  }

  stop(): void {
    rmSync(join(this.#mount, this.unit.ControlGroup), { recursive: true });
    this.unit = INACTIVE;
  }

  /** Reads the state once a second, and returns the last one. */
  async after(seconds: number): Promise<UnitState | undefined> {
    let state: UnitState | undefined;
    for (let second = 0; second < seconds; second += 1) {
      this.now += 1_000;
      state = (await this.#watch.statesOf(new Set(['haproxy']))).get('haproxy');
    }
    return state;
  }
}

describe.each(['sys/fs/cgroup', 'sys/fs/cgroup/systemd'])('with control groups in /%s', (mount) => {
  it('asks systemd once for each start and stop', async () => {
    const systemd = new FakeSystemd(mount);
    expect(await systemd.after(9)).toEqual(STOPPED);
    systemd.start(40);
    expect(await systemd.after(1)).toEqual(RUNNING);
    await systemd.after(8);
    systemd.stop();
    expect(await systemd.after(1)).toEqual(STOPPED);
    expect(systemd.queries).toBe(3);
  });
});

it('asks every time if it cannot see the control groups', async () => {
  const systemd = new FakeSystemd('elsewhere');
  systemd.start(40);
  await systemd.after(3);
  expect(systemd.queries).toBe(3);
});

it('notices the start of a unit in a nested slice', async () => {
  const systemd = new FakeSystemd();
  systemd.unit = { ...INACTIVE, Slice: 'system-lb.slice' };
  await systemd.after(2);
  systemd.start(40, 'active', '/system.slice/system-lb.slice/haproxy.service');
  expect(await systemd.after(1)).toEqual(RUNNING);
});

it('notices the start of a unit that has no process', async () => {
  const systemd = new FakeSystemd();
  await systemd.after(2);
  systemd.startWithoutProcess();
  expect(await systemd.after(1)).toEqual(RUNNING);
});

it('notices a stop that hangs within 10 s, although it leaves no trace', async () => {
  const systemd = new FakeSystemd();
  systemd.start(40);
  await systemd.after(1);
  const StateChangeTimestampMonotonic = String(systemd.now * 1_000);
  systemd.unit = { ...systemd.unit, ActiveState: 'deactivating', StateChangeTimestampMonotonic };
  expect(await systemd.after(10)).toEqual({ activity: 'changing', mayBeRestarting: false });
});

it('takes a start for a restart during its first 5 s, and notices its late end', async () => {
  const systemd = new FakeSystemd();
  systemd.start(40);
  await systemd.after(1);
  systemd.start(50, 'activating');
  expect(await systemd.after(5)).toEqual({ activity: 'changing', mayBeRestarting: true });
  expect(await systemd.after(1)).toEqual({ activity: 'changing', mayBeRestarting: false });
  await systemd.after(20);
  systemd.queries = 0;
  await systemd.after(50);
  expect(systemd.queries).toBe(10);
  systemd.start(50);
  expect(await systemd.after(5)).toEqual(RUNNING);
});

it('counts the starts and pauses of a crash loop as one restart', async () => {
  const systemd = new FakeSystemd();
  for (const pid of [40, 50, 60]) {
    systemd.start(pid, 'activating');
    await systemd.after(1);
    systemd.stop();
    systemd.unit = { ...INACTIVE, ActiveState: 'activating', SubState: 'auto-restart' };
    expect(await systemd.after(1)).toEqual({ activity: 'stopped', mayBeRestarting: pid < 60 });
  }
});

it.each([
  ['waits for its start job', { Job: '17' }, { activity: 'stopped', mayBeRestarting: true }],
  ['has failed', { ActiveState: 'failed' }, STOPPED],
  ['waits for its socket', { TriggeredBy: 'haproxy.socket' }, RUNNING],
  ['is a oneshot at work', { Type: 'oneshot', ActiveState: 'activating', Job: '17' }, RUNNING],
  ['reloads', { ActiveState: 'reloading', Job: '17' }, RUNNING],
  [
    'began to start a minute ago',
    { ActiveState: 'activating', StateChangeTimestampMonotonic: '40000000' },
    { activity: 'changing', mayBeRestarting: false },
  ],
])('reports a unit that %s', async (_title, properties, state) => {
  const systemd = new FakeSystemd();
  systemd.unit = { ...INACTIVE, ...properties };
  expect(await systemd.after(1)).toEqual(state);
});
