import { describe, expect, it, vi } from 'vitest';
import { Host, ID } from './host.ts';

function running(job: string): Host {
  const host = new Host();
  host.units = new Set();
  host.start({ job });
  if (host.waitsFor === 'drained') host.endWait();
  return host;
}

describe('a run whose script has its own unit', () => {
  it.each(['prepareRestart', 'stop'] as const)('does not delay %s', (method) => {
    const host = running('plain');
    const done = vi.fn();
    host.target[method](host.now, done);
    host.flush();
    expect([done.mock.calls.length, host.state().record?.state]).toEqual([1, 'running']);
  });

  it('continues with the checks in the next agent, even if its disk is full', () => {
    const host = running('deploy');
    host.isDiskFull = true;
    host.crash();
    expect(host.state().record?.state).toBe('running');
    host.endScript();
    expect([host.waitsFor, host.started.length]).toEqual(['checks', 1]);
  });

  it('keeps the files of the unit until the result is on disk', () => {
    const host = running('plain');
    host.isDiskFull = true;
    host.endScript();
    expect(host.units).toContain(ID);
    host.isDiskFull = false;
    host.crash();
    host.endScript();
    expect([host.state().record?.state, host.units?.size]).toEqual(['succeeded', 0]);
  });

  it.each([
    ['plain', { how: 'lost' }, 'unknown'],
    ['reboot', { how: 'lost' }, 'checking'],
    ['reboot', { how: 'exited', exitCode: 0 }, 'checking'],
    ['reboot', { how: 'exited', exitCode: 1 }, 'failed'],
  ] as const)('of the job %s that ended with %j is %s after a reboot', (job, end, state) => {
    const host = running(job);
    host.bootId = 'boot 2';
    host.crash();
    host.endScript(end);
    expect(host.state().record?.state).toBe(state);
  });

  it.each([
    ['lost', expect.stringContaining('may not have finished')],
    ['signalled', undefined],
  ] as const)('of a reboot job gets a note only if its end is not recorded: %s', (how, reason) => {
    const host = running('reboot');
    host.bootId = 'boot 2';
    host.crash();
    host.endScript({ how });
    host.endWait();
    const { record } = host.state();
    expect([record?.state, record?.reason]).toEqual(['succeeded', reason]);
  });
});
