import { expect, it } from 'vitest';
import { addressDigestOf } from '../../../../../src/api/duties.ts';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { Duty } from '../../../../../src/features/duties/core/duty.ts';
import type { LeaseStatus } from '../../../../../src/features/duties/core/leased/status.ts';
import { DutyMonitor } from '../../../../../src/features/duties/core/report/monitor.ts';
import { type LocalDuty, surveyDuties } from '../../../../../src/features/duties/core/report/survey.ts';
import { explainDuties } from '../../../../../src/features/why/duties.ts';
import { host, rule } from '../samples.ts';

const OWNER = { 'duty.vip': '7' };
const FAILED = { status: 'failed' } as const;
const DEPARTURES = new Map<string, 'stopped' | 'gone'>([
  ['removed', 'gone'],
  ['pruned', 'gone'],
  ['rebooting', 'stopped'],
]);

/** A node that reports on `vip`. A candidate that is asked reports a failover time of 20 s. */
function observer(...local: readonly LocalDuty[]) {
  const history: string[] = [];
  const monitor = new DutyMonitor({
    record: (duty, text) => history.push(`${duty}: ${text}`),
    askFailoverMs: (_duty, _candidate, onAnswer) => onAnswer(20_000),
  });
  const at = (seconds: number, ...members: readonly MemberInfo[]) => {
    const surveys = surveyDuties({
      self: 'me',
      members,
      local,
      canVote: (name) => name !== 'old',
      departureOf: (name) => DEPARTURES.get(name),
    });
    const [record] = monitor.update(seconds * 1_000, surveys);
    return { ...record, texts: record?.problems?.map(({ text }) => text) };
  };
  return { at, history };
}

function leased(voters: readonly string[], lease: Partial<LeaseStatus> = {}): LocalDuty {
  const holder = { name: 'a', epoch: 7, remainingMs: 1_000 };
  return {
    duty: new Duty(rule({ leaseMs: 2_000, voters }), 0),
    lease: { leaseMs: 2_000, notInEffect: undefined, withoutLease: [], holder, voters: [], ...lease },
  };
}

it('reports a missing owner on a member without the duty only after the failover time', () => {
  const { at, history } = observer();
  const members = [host('a', OWNER, FAILED), host('b')];
  for (const seconds of [0, 6, 19])
    expect(at(seconds, ...members)).toMatchObject({ state: 'failover', texts: [] });
  expect(at(20, ...members)).toMatchObject({ state: 'vacant', texts: ["duty 'vip' has no owner"] });
  expect(at(21, host('b', OWNER))).toMatchObject({ state: 'owned', texts: [] });
  expect(history).toEqual(["vip: duty 'vip' has no owner", 'vip: the duty has an owner again']);
});

it('reports a duty whose candidates are all ineligible or failed, also in why', () => {
  const { at } = observer();
  const members = [host('a', OWNER, FAILED), host('b', { duties: 'vip:0:kc' }), host('c', { maint: 'disk' })];
  at(0, ...members);
  const { texts, problems = [] } = at(5, ...members);
  expect(texts).toEqual([
    "duty 'vip' has no owner, because no candidate is eligible (a: failed; b: its checks are not passing; c: in maintenance)",
  ]);
  const why = (member: MemberInfo) => explainDuties({ node: member.name, member, isSelf: false }, problems);
  expect(why(host('b')).sentences).toEqual([expect.stringContaining("Duty 'vip' has no owner")]);
  expect(why(host('d', { duties: '' })).sentences).toEqual([]);
});

it('reports a failing script immediately', () => {
  const members = [host('a', { ...OWNER, duties: 'vip:1:f' }), host('b', { duties: 'vip:0:b' })];
  expect(observer().at(0, ...members).texts).toEqual([
    "the script of duty 'vip' is failing on a (owner), b (backing off)",
  ]);
});

it('reports a stuck member as a problem and not as the owner, whatever its lease says', () => {
  for (const { at } of [observer(), observer(leased([]))])
    expect(at(0, host('a', { ...OWNER, duties: 'vip:1:ls' }))).toMatchObject({
      state: 'failover',
      acting: [],
      stuck: ['a'],
      texts: [expect.stringContaining("duty 'vip' is stuck on a")],
    });
});

it('reports a member that keeps its claim on a duty that it no longer offers', () => {
  const { at } = observer();
  const members = [host('a', { ...OWNER, duties: '' }), host('b')];
  expect(at(0, ...members)).toMatchObject({ acting: [], texts: [] });
  expect(at(10, ...members).texts).toEqual([expect.stringContaining('is stuck on a: releasing it')]);
});

it('does not count a holder that only voters report and whose tags announce no claim', () => {
  const holder = { name: 'a', epoch: 7, remainingMs: 1_000, isUnconfirmed: true } as const;
  const { at } = observer(leased([], { holder }));
  expect([at(0, host('a')).acting, at(0, host('a', OWNER)).acting]).toEqual([[], ['a']]);
});

it('reports a failed release for ten minutes', () => {
  const duty = new Duty(rule(), 0);
  duty.supervision.record('lost', 'secret output');
  const { at } = observer({ duty, lease: undefined });
  expect(at(0, host('a', OWNER)).texts).toEqual([expect.stringContaining('failed to release')]);
  expect(at(600, host('a', OWNER)).texts).toEqual([]);
});

it('does not count an owner whose lease has ended', () => {
  const { at } = observer(leased([], { holder: undefined }));
  expect(at(0, host('a', OWNER))).toMatchObject({ state: 'failover', acting: [], owners: [{ node: 'a' }] });
});

it('reports different voters and a lease that is not in effect from the tags alone', () => {
  const { at } = observer();
  const members = [
    host('a', { ...OWNER, duties: 'vip:1:l:x' }),
    host('b', { duties: 'vip:1:l:y' }),
    host('c'),
  ];
  expect(at(0, ...members).texts).toEqual([]);
  expect(at(15, ...members).texts).toEqual([
    "the lease of duty 'vip' is not in effect, because it is not configured on c",
    "members disagree about the voters of duty 'vip': one list is set on a; another list is set on b",
  ]);
});

it.each([
  ['typo', undefined, 'is not a member of the cluster'],
  ['dead', undefined, 'is unreachable'],
  ['b', 'silent', 'is unreachable'],
  ['old', 'silent', 'runs Serf or is an embedded member'],
  ['b', 'unavailable', 'cannot store its votes'],
  ['b', 'abstaining', undefined],
] as const)('checks voter %s that is %s', (name, state, text) => {
  const { at } = observer(leased([name], { voters: state === undefined ? [] : [{ name, state }] }));
  const members = [host('a', OWNER), host('b'), host('old'), host('dead', {}, FAILED)];
  expect(at(0, ...members).texts).toEqual([]);
  expect(at(10, ...members).texts).toEqual(text === undefined ? [] : [expect.stringContaining(text)]);
});

it.each([
  [['a', 'b', 'dead'], ', and the duty loses its majority if one more voter fails'],
  [['a', 'b', 'c', 'd', 'dead'], ''],
  [['a', 'dead'], ', and too few voters remain for a majority'],
])('reports the risk to the majority of the voters %j', (voters, risk) => {
  const { at } = observer(leased(voters, { voters: [] }));
  const members = [host('a', OWNER), host('b'), host('c'), host('d'), host('dead', {}, FAILED)];
  at(0, ...members);
  expect(at(10, ...members).texts).toEqual([`voter dead of duty 'vip' is unreachable${risk}`]);
});

const withAddress = () =>
  observer({ duty: new Duty(rule({ virtualIp: '10.0.0.100' }), 0), lease: undefined });

it('reports a candidate with another virtual IP, but not one whose release announces none', () => {
  const offering = (ip: string) => ({ duties: `vip:1:::${addressDigestOf(ip)}` });
  const members = [host('a', OWNER), host('b', offering('10.0.0.100')), host('c', offering('10.0.0.10'))];
  const { at } = withAddress();
  expect(at(0, ...members).texts).toEqual([]);
  expect(at(5, ...members).problems).toMatchObject([
    { text: expect.stringContaining('different address on c,'), next: expect.stringContaining('-name') },
  ]);
});

it('makes a virtual IP without an owner critical after 30 s, on its candidates only', () => {
  const severities = ({ at }) =>
    [0, 6, 29, 30].map((seconds) => at(seconds, host('b')).problems[0]?.severity).slice(2);
  expect([severities(withAddress()), severities(observer())]).toEqual([
    ['warning', 'critical'],
    ['warning', 'warning'],
  ]);
});

it.each([
  ['removed', 'has left the cluster', "remove removed from 'voters'"],
  ['pruned', 'has left the cluster', "remove pruned from 'voters'"],
  ['rebooting', 'is stopped', 'start its agent'],
  ['stateless', 'is stopped', 'start its agent'],
])('reports that the voter %s %s, until it is no longer a voter', (name, text, next) => {
  const local = { ...leased([name]) };
  const { at } = observer(local);
  const left = ['removed', 'rebooting', 'stateless'].map((one) => host(one, {}, { status: 'left' }));
  at(0, host('a', OWNER), ...left);
  expect(at(10, host('a', OWNER), ...left).problems).toMatchObject([
    { text: expect.stringContaining(text), next: expect.stringContaining(next) },
  ]);
  Object.assign(local, leased(['a']));
  expect(at(11, host('a', OWNER), ...left).problems).toEqual([]);
});

it('counts the delays from the start of a condition', () => {
  const { at } = withAddress();
  const severities = [100, 106, 129, 130].map((seconds) => at(seconds, host('b')).problems?.[0]?.severity);
  expect(severities).toEqual([undefined, undefined, 'warning', 'critical']);
});

it('does not report a failed voter as stopped because another member has left', () => {
  const { at } = observer(leased(['dead']));
  const members = [host('a', OWNER), host('dead', {}, FAILED), host('b', {}, { status: 'left' })];
  at(0, ...members);
  expect(at(10, ...members).texts).toEqual([expect.stringContaining('unreachable')]);
});
