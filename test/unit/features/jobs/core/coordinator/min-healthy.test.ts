import { describe, expect, it } from 'vitest';
import type { InstanceStatus } from '../../../../../../src/api/services.ts';
import { MinHealthy } from '../../../../../../src/features/jobs/core/coordinator/min-healthy.ts';
import {
  type Run,
  type SharedService,
  withOrigin,
} from '../../../../../../src/features/jobs/core/messages.ts';

const DB: SharedService = { name: 'db', targets: [0, 1] };

const runOf = (sharedServices?: SharedService[]): Run =>
  ({
    plan: { request: { targets: ['a', 'b'] }, rollout: {} },
    ...(sharedServices && { sharedServices }),
  }) as unknown as Run;

function mayDrainA(run: Run, statuses: Record<string, InstanceStatus>, out = ''): boolean {
  const instances = Object.entries(statuses).map(([node, status]) => ({
    node,
    status,
    healthy: status === 'passing',
  }));
  const catalog = {
    servicesOf: (node: string) => (node in statuses ? ['db'] : []),
    instances: () => instances,
  };
  return new MinHealthy(run, catalog, (node) => node === out).obstacle('a') === undefined;
}

describe('the default of -min-healthy', () => {
  it('counts an instance that has vanished as missing', () => {
    expect(mayDrainA(runOf([DB]), { a: 'passing' })).toBe(false);
    expect(mayDrainA(runOf([]), { a: 'passing' })).toBe(true);
  });

  it('protects the service of a target that no longer lists it, unless the run has drained that target', () => {
    expect(mayDrainA(runOf([DB]), { b: 'failing' })).toBe(false);
    expect(mayDrainA(runOf([DB]), { b: 'passing' })).toBe(true);
    expect(mayDrainA(runOf([DB]), { b: 'failing' }, 'a')).toBe(true);
  });

  it('drains the primary of a service that follows a duty only while a standby is in service', () => {
    const run = runOf([{ ...DB, followsDuty: true }]);
    expect(mayDrainA(run, { a: 'passing', b: 'failing' })).toBe(true);
    expect(mayDrainA(run, { a: 'passing', b: 'failing' }, 'b')).toBe(false);
    expect(mayDrainA(run, { a: 'passing', b: 'maintenance' })).toBe(false);
    expect(mayDrainA(runOf([DB]), { a: 'passing', b: 'failing' })).toBe(false);
  });

  it('waits until the services of the target are known', () => {
    const catalog = { servicesOf: () => undefined, instances: () => [] };
    expect(new MinHealthy(runOf(), catalog, () => false).obstacle('a')).toBeDefined();
  });

  it('drains a target whose own instance is failing, even if no healthy instance remains', () => {
    expect(mayDrainA(runOf([DB]), { a: 'failing', b: 'failing' })).toBe(true);
  });

  it('protects the last healthy instance, even if its host also has a failing one', () => {
    const instances = [
      { node: 'a', status: 'passing', healthy: true },
      { node: 'a', status: 'failing', healthy: false },
    ] as const;
    const catalog = { servicesOf: () => ['db'], instances: () => instances };
    expect(new MinHealthy(runOf([DB]), catalog, () => false).obstacle('a')).toBeDefined();
  });

  it('protects every service of a target, not only the first', () => {
    const instances = (service: string) =>
      [
        { node: 'a', status: 'passing', healthy: true },
        { node: 'b', status: service === 'web' ? 'passing' : 'failing', healthy: service === 'web' },
      ] as const;
    const catalog = { servicesOf: () => ['web', 'db'], instances };
    expect(new MinHealthy(runOf(), catalog, () => false).obstacle('a')).toContain("'db'");
  });

  it('holds if an older release has stored one copy of the run', () => {
    expect(mayDrainA(withOrigin(runOf(), runOf([DB])), { a: 'passing' })).toBe(false);
    expect(mayDrainA(withOrigin(runOf([DB]), runOf()), { a: 'passing' })).toBe(false);
  });
});
