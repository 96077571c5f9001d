import { expect, it } from 'vitest';
import { messageOf } from '../../../../src/base/errors.ts';
import { routesRequests } from '../../../../src/view-policy/balancer.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { featuresOf, simulatedAgents } from '../../agent/simulated.ts';

const WEB = new Map([['role', 'web']]);
const REFUSED = /^Nothing was started.* on n1, .*run: reeve force-leave n1$/;

/** n1 is a balancer for n2, and n3 is a host that it does not list. */
async function site() {
  const handlers = { pool: { kind: 'state', command: ['script'], members: { tags: { role: 'web' } } } };
  const { hosts, finish, pass } = await simulatedAgents({ handlers }, { tags: { role: 'web' } }, {});
  const [lb, web, other] = hosts;
  const outcome = (target = 'n2') =>
    finish(
      featuresOf(other)
        .drain.service.requireBalancers([target])
        .then(() => 'ok', messageOf),
    );
  await pass(3_000);
  return { lb, web, other, finish, pass, outcome };
}

it.each(['stop', 'crash'] as const)(
  "refuses a drain after a %s of a balancer's agent, until it is back",
  async (end) => {
    const { lb, web, pass, outcome } = await site();
    expect(await outcome()).toBe('ok');
    lb[end](120_000);
    await pass(30_000);
    expect(await outcome()).toMatch(REFUSED);
    expect(await outcome('n3')).toBe('ok');
    web.crash(1_000);
    await pass(30_000);
    expect(await outcome()).toMatch(REFUSED);
    await pass(90_000);
    expect(await outcome()).toBe('ok');
  },
);

it.each([
  ['only it has', false, REFUSED],
  ['every host has', true, /^ok$/],
])('after the stop of a member with a handler for all members that %s', async (_, isShared, expected) => {
  const config = { handlers: { all: { kind: 'state', command: ['script'] } } };
  const { hosts, finish, pass } = await simulatedAgents(config, isShared ? config : {});
  await pass(5_000);
  hosts[0].stop(Number.POSITIVE_INFINITY);
  await pass(30_000);
  const checked = featuresOf(hosts[1]).drain.service.requireBalancers(['n2']);
  expect(await finish(checked.then(() => 'ok', messageOf))).toMatch(expected);
});

it("allows a drain after 'force-leave'", async () => {
  const { lb, other, finish, pass, outcome } = await site();
  lb.crash(Number.POSITIVE_INFINITY);
  await pass(30_000);
  await finish(other.agent.backend.forceLeave('n1', false));
  expect(await outcome()).toBe('ok');
});

it.each<[string, (hosts: Awaited<ReturnType<typeof site>>) => unknown]>([
  ['was in maintenance', ({ lb }) => featuresOf(lb).drain.service.enter('1', 'reboot')],
  [
    'has lost its handler in a reload',
    ({ lb }) => {
      lb.config.handlers = {};
      lb.reload();
    },
  ],
  [
    'has lost its handler while it was down',
    ({ lb }) => {
      lb.config.handlers = {};
      lb.crash(1_000);
    },
  ],
  [
    'no longer selects the host',
    ({ web }) => {
      web.config.tags = { role: 'db' };
      web.reload();
    },
  ],
])('ignores a crashed balancer that %s', async (_, change) => {
  const hosts = await site();
  change(hosts);
  await hosts.pass(10_000);
  hosts.lb.crash(Number.POSITIVE_INFINITY);
  await hosts.pass(30_000);
  expect(await hosts.outcome()).toBe('ok');
});

it.each([
  ['a filter for hosts in service', { service: 'in' }, false, true],
  ['a template that reads the maintenance', {}, true, true],
  ["a script for one role's hosts", { tags: WEB }, false, true],
  ['a script for all hosts', {}, false, false],
  ['a list for monitoring', { tags: WEB, statuses: ['alive', 'failed'] }, true, false],
] as const)('decides whether %s directs requests', (_, members, isRenderer, expected) => {
  expect(routesRequests({ label: '', filter: viewFilter(members), isRenderer, unapplied: () => '' })).toBe(
    expected,
  );
});
