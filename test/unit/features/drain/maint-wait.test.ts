import { describe, expect, it } from 'vitest';
import { messageOf } from '../../../../src/base/errors.ts';
import { awaitMaintenance } from '../../../../src/features/drain/maint-wait.ts';
import { StoppedBalancers } from '../../../../src/features/drain/stopped-balancers.ts';
import { virtualHost } from '../../../support/platform.ts';
import { member } from '../../view-policy/samples.ts';

const STOPPED = member('lb', 'left');

/** Starts the agent of `web1`. The only other member is `lb`. */
function boot(lb = STOPPED, host = virtualHost()) {
  const { clock, stores, process } = host.spawn();
  const state = { lb, answers: false, isRemoved: false };
  const parts = {
    clock,
    self: 'web1',
    send: async () => (state.answers ? ({ dnsTtlMs: 0 } as never) : Promise.reject(new Error('refused'))),
    members: () => [state.lb],
    expectedBack: () => (state.lb.status === 'alive' || state.isRemoved ? [] : [state.lb]),
    addresses: () => [],
    maintenanceTag: () => 'on',
  };
  return { host, process, state, parts, stopped: new StoppedBalancers(parts, stores) };
}

describe('maint on -wait', () => {
  it.each([
    ['has stopped', STOPPED, ['lb'], {}, /^the drain was not confirmed.*Start the agent on lb/],
    ['returns', STOPPED, ['lb'], { lb: member('lb'), answers: true }, /^ok: $/],
    ['is removed', STOPPED, ['lb'], { isRemoved: true }, /^ok: $/],
    ['is not known to list the host', STOPPED, [], {}, /^ok: .*is stopped.*lb/],
    ['stopped in maintenance', member('lb', 'left', { maint: 'on' }), ['lb'], {}, /^ok: .*is stopped.*lb/],
    ['is drained and silent', member('lb', 'alive', { maint: 'on' }), [], {}, /^ok: .*in maintenance.*lb/],
    ['has failed', member('lb', 'failed'), ['lb'], {}, /^the drain was not confirmed.*Start the agent on lb/],
    ['has failed and is removed', member('lb', 'failed'), ['lb'], { isRemoved: true }, /^ok: /],
    ['has failed without listing the host', member('lb', 'failed'), [], {}, /^ok: .*failed member.*lb/],
    ['fails during the wait', member('lb'), [], { lb: member('lb', 'failed') }, /^ok: .*failed member.*lb/],
  ])('ends if a balancer %s', async (_name, lb, known, change, expected) => {
    const { host, state, parts } = boot(lb);
    parts.clock.after(2_000, () => Object.assign(state, change));
    const wait = awaitMaintenance(parts, known, { timeoutMs: 8_000, signal: AbortSignal.any([]) });
    expect(await host.finish(wait.then((notes) => `ok: ${notes}`, messageOf))).toMatch(expected);
  });

  it('remembers a stopped balancer across a crash, until the balancer is back', async () => {
    const { host, process, stopped } = boot();
    stopped.add('lb');
    await host.pass(60_000);
    process.kill();
    const next = boot(STOPPED, host);
    expect(next.stopped.names).toEqual(['lb']);
    next.state.lb = member('lb');
    await host.pass(21_000);
    expect(next.stopped.names).toEqual([]);
  });
});
