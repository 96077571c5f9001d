import { describe, expect, it } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import type { SendDrainRequest } from '../../../../src/features/drain/messages.ts';
import {
  drainForShutdown,
  returnAfterBoot,
  type ShutdownParts,
} from '../../../../src/features/drain/shutdown.ts';
import { Maintenance } from '../../../../src/features/maintenance/maintenance.ts';
import { sleep } from '../../../../src/system/platform/clock.ts';
import { virtualHost } from '../../../support/platform.ts';
import { member } from '../../view-policy/samples.ts';

const OPERATOR = { on: true, reason: 'new disk', by: 'anna', forMs: 0 };
const LISTS = { isBalancer: true, listsSender: true, dnsTtlMs: 0 };
const HOLDS = { ...LISTS, obstacle: 'is on hold' };

/** Starts the agent of `web1`. Each member gives the same reply to every request. The check `broken` always fails. */
function boot(cluster: Record<string, object | string> = {}, host = virtualHost()) {
  const { clock, stores, process } = host.spawn();
  const state = { unpassed: ['www', 'broken'], handovers: Promise.resolve<string[]>([]) };
  const tags = {
    current: new Map<string, string>(),
    keep: (short: ReadonlyMap<string, string>, current = short): void =>
      void Object.assign(tags, { current }),
    flush: async () => {},
  };
  const maintenance = new Maintenance({ node: 'web1', clock, stores, tags, notify() {}, warn() {} });
  const send: SendDrainRequest = async (name, _topic, _message, signal, timeoutMs = 5_000) => {
    const reply = cluster[name];
    if (typeof reply === 'object') return reply as never;
    if (reply === 'serf') throw new CodedError('ERR_DIRECT_UNSUPPORTED', 'no direct channel');
    await sleep(clock, timeoutMs, signal);
    throw new Error('timeout');
  };
  const parts: ShutdownParts = {
    clock,
    send,
    maintenance,
    self: 'web1',
    signal: new AbortController().signal,
    members: () => Object.keys(cluster).map((name) => member(name)),
    expectedBack: () => [],
    addresses: () => [],
    maintenanceTag: () => tags.current.get('maint') ?? '',
    duties: { held: () => [], handovers: () => state.handovers },
    checks: {
      checkStates: () =>
        ['www', 'broken'].map((name) => ({ name, services: [], isFailing: name === 'broken' })),
      recheck: (_until, isWanted) => () => state.unpassed.filter(isWanted),
    },
  };
  void returnAfterBoot(parts);
  return {
    host,
    state,
    maintenance,
    tagAfter: (ms: number) => host.pass(ms).then(parts.maintenanceTag),
    async drain() {
      const beganAt = clock.now();
      const result = await host.finish(drainForShutdown(parts));
      return { ...result, seconds: Math.round((clock.now() - beganAt) / 1_000) };
    },
    async kill() {
      await host.pass(1_000);
      process.kill();
    },
  };
}

async function rebooted() {
  const { drain, kill, host } = boot();
  await drain();
  await kill();
  return boot({}, host);
}

describe('the drain at shutdown', () => {
  it.each([
    ['a balancer that confirms', { lb: LISTS }, 5, true],
    ['a balancer of other hosts', { lb: { ...HOLDS, listsSender: false } }, 0, true],
    ['its own renderer', { web1: HOLDS }, 0, true],
    ['a Serf agent', { old: 'serf' }, 0, true],
    ['a silent member', { dead: 'silent' }, 2, true],
    ['a long DNS TTL', { dns: { ...LISTS, dnsTtlMs: 60_000 } }, 18, true],
    ['a balancer on hold', { lb: HOLDS, dead: 'silent' }, 18, false],
  ])('ends in time with %s', async (_name, cluster, seconds, isComplete) => {
    expect(await boot(cluster).drain()).toMatchObject({ seconds, isComplete });
  });

  it('ends in time if a handover hangs', async () => {
    const { drain, state } = boot();
    state.handovers = new Promise(() => undefined);
    expect(await drain()).toMatchObject({ seconds: 18, isComplete: false });
  });

  it('ends if the host does not shut down', async () => {
    const { drain, tagAfter } = boot();
    await drain();
    expect([await tagAfter(299_000), await tagAfter(2_000)]).toEqual(['shutdown', '']);
  });

  it('ignores the expiry in the past that 1.1.0 has stored with it', async () => {
    const { drain, kill, host } = boot();
    await drain();
    await kill();
    const saved = JSON.parse(String(Buffer.from(host.disk.files.get('maintenance.json') ?? [])));
    expect(saved.until).toBeUndefined();
    const expired = JSON.stringify({ ...saved, until: '1970-01-01T00:00:00.000Z' });
    host.disk.replace(new Map([['maintenance.json', Buffer.from(expired)]]));
    expect(await boot({}, host).tagAfter(10_000)).toBe('shutdown');
  });

  it('ends after the boot when the checks that passed before pass again', async () => {
    const { state, tagAfter } = await rebooted();
    expect(await tagAfter(10_000)).toBe('shutdown');
    state.unpassed = ['broken'];
    expect(await tagAfter(200)).toBe('');
  });

  it('ends after a crash, even if a check never passes', async () => {
    const { kill, host } = await rebooted();
    await kill();
    const { tagAfter } = boot({}, host);
    expect([await tagAfter(59_000), await tagAfter(2_000)]).toEqual(['shutdown', '']);
  });

  describe.each([
    ['an operator', (mode: Maintenance) => void mode.set(OPERATOR), 'new disk (anna)'],
    ['a job', (mode: Maintenance) => void mode.beginForJob('run 1'), 'run 1 (reeve job)'],
  ])('and the maintenance of %s', (_name, begin, tag) => {
    it('waits for open connections only if it is recent', async () => {
      const { maintenance, drain, host } = boot({ lb: { ...LISTS, listsSender: false } });
      begin(maintenance);
      expect(await drain()).toMatchObject({ seconds: 5, isComplete: true });
      await host.pass(3_000);
      expect(await drain()).toMatchObject({ seconds: 0, isComplete: true });
    });

    it('waits for a balancer that still lists the host, and leaves it on', async () => {
      const { maintenance, drain, kill, host } = boot({ lb: HOLDS });
      begin(maintenance);
      expect(await drain()).toMatchObject({ seconds: 18, isComplete: false });
      await kill();
      expect(await boot({}, host).tagAfter(400_000)).toBe(tag);
    });

    it('leaves it on if it begins after the boot', async () => {
      const { maintenance, tagAfter } = await rebooted();
      begin(maintenance);
      expect(await tagAfter(400_000)).toBe(tag);
    });
  });
});
