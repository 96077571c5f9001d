import { expect, it } from 'vitest';
import { notAskedGroups } from '../../../src/api/not-asked.ts';
import { clusterHealthOf } from '../../../src/features/health/cluster-health.ts';

it('tells an embedded member from a Serf agent', () => {
  const members = [{ name: 'app', agent: 'reeve 3.0.0' }, { name: 'serf1' }];
  const answers = members.map((member) => ({
    member: { ...member, tags: new Map() },
    answer: 'unsupported' as const,
  }));
  expect(notAskedGroups(clusterHealthOf('web1', answers))).toEqual([
    { kind: 'an application that uses the library', names: ['app'] },
    { kind: 'Serf', names: ['serf1'] },
  ]);
});
