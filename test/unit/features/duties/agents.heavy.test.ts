import { expect, it } from 'vitest';
import { featuresOf, simulatedAgents } from '../../agent/simulated.ts';

const duty = (args: string, more = {}) => ({
  duties: { vip: { command: ['script', ...args.split(' ')], ...more } },
});
const ADDRESS = '10.0.0.100/32 eth0';
const problemsOf = (host) =>
  featuresOf(host)
    .duties.problems()
    .map(({ text }) => text);

it.each([
  [ADDRESS, '10.0.0.101/32 eth0', true],
  [ADDRESS, '10.0.0.100/32 eth1', true],
  [ADDRESS, ADDRESS, false],
  ['backup daily', ADDRESS, false],
])(
  'a restart that changes the arguments from %s to %s releases the duty: %s',
  async (old, next, releases) => {
    const { hosts, runs, pass } = await simulatedAgents({ anchors: [], ...duty(old) });
    await pass(40_000);
    expect(runs.splice(0).at(-1)).toBe(`duty-acquired ${old}`);
    Object.assign(hosts[0].config, duty(next));
    hosts[0].restart();
    await pass(5_000);
    expect(hosts[0].agent?.running?.isRestarted).toBe(true);
    expect(runs.includes(`duty-lost ${old}`)).toBe(releases);
  },
);

it('candidates report different virtual IPs until a reload makes them equal', async () => {
  const { hosts, pass } = await simulatedAgents(duty(ADDRESS), duty('10.0.0.101/32 eth0'));
  await pass(40_000);
  expect(hosts.map(problemsOf)).toEqual([[expect.stringContaining('n2')], [expect.stringContaining('n1')]]);
  Object.assign(hosts[1].config, duty('10.0.0.100/32 eth1'));
  hosts[1].reload();
  await pass(5_000);
  expect(hosts.flatMap(problemsOf)).toEqual([]);
});

async function withVoters() {
  const agents = await simulatedAgents(duty(ADDRESS, { lease: '2s', voters: ['n1', 'n2', 'n3'] }), {}, {});
  await agents.pass(30_000);
  expect(problemsOf(agents.hosts[0])).toEqual([]);
  return agents;
}

it('the candidate and a voter without configuration know what their leave would cost', async () => {
  const { hosts, finish } = await withVoters();
  expect(await finish(Promise.all(hosts.slice(0, 2).map((host) => host.call('leave-impact', {}))))).toEqual([
    { node: 'n1', voter: ['vip'], possible_voter: [], last_candidate: ['vip'] },
    { node: 'n2', voter: ['vip'], possible_voter: [], last_candidate: [] },
  ]);
});

it.each([
  [
    'has a read-only disk',
    (host) => Object.assign(host.machine.disk, { isReadOnly: true }),
    /n3 .*cannot store/,
  ],
  ['leaves', (host) => host.leave(), /n3 .*has left/],
  [
    'stops after a drain',
    (host) => host.call('maint-shutdown', {}).then(() => host.stop(90_000)),
    /n3 .*stopped/,
  ],
])('the owner reports a voter that %s', async (_, act, text) => {
  const { hosts, pass } = await withVoters();
  act(hosts[2]);
  await pass(30_000);
  expect(problemsOf(hosts[0])).toEqual([expect.stringMatching(text)]);
});
