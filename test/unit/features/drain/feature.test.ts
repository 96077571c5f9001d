import { expect, it } from 'vitest';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { featuresOf, simulatedAgents } from '../../agent/simulated.ts';

const LONG = 'x'.repeat(800);

it.each([
  ['no warning', [{ uncovered: async () => ({ warnings: [] }) }], []],
  [
    'each warning once and in full, without waiting for a stalled disk',
    [
      { warning: async () => 'stopped' },
      { uncovered: async ({ name }) => ({ warnings: [`lists ${name}`, LONG] }) },
      { uncovered: async () => ({ warnings: [LONG] }) },
      { uncovered: () => new Promise(() => undefined) },
    ],
    [expect.stringMatching(/stopped; lists n2; x{800}(?!; )/)],
  ],
])('a balancer confirms a drain with %s', async (_, balancers, expected) => {
  const { hosts, finish } = await simulatedAgents({}, {});
  featuresOf(hosts[0]).renderers.balancers = () =>
    balancers.map((one) => ({ label: 'lb', filter: viewFilter({}), unapplied: () => undefined, ...one }));
  await finish(featuresOf(hosts[1]).drain.service.enter('1', 'deploy'));
  const { notes } = await finish(hosts[1].call('maint-wait', { timeoutMs: 10_000 }));
  expect(notes.filter((note) => note.startsWith('on n1'))).toEqual(expected);
});

it('a balancer refuses a drain in full while another section serves the host', async () => {
  const { hosts, finish } = await simulatedAgents({}, {});
  let refusal = LONG;
  const uncovered = async () => ({ warnings: [], refusal });
  featuresOf(hosts[0]).renderers.balancers = () => [
    { label: 'lb', filter: viewFilter({}), unapplied: () => undefined, uncovered },
  ];
  await finish(featuresOf(hosts[1]).drain.service.enter('1', 'deploy'));
  const wait = () => finish(hosts[1].call('maint-wait', { timeoutMs: 10_000 }));
  await expect(wait()).rejects.toThrow(/refused.*lb x{800}/);
  refusal = undefined;
  await expect(wait()).resolves.toHaveProperty('notes');
});
