import type { Mutation } from './mutation.ts';

const VOTER = 'src/features/duties/core/paxos-lease/voter.ts';
const PROPOSER = 'src/features/duties/core/paxos-lease/proposer.ts';
const PROMISES = 'src/features/duties/core/paxos-lease/promises.ts';
const GRANTS = 'src/features/duties/core/paxos-lease/grants.ts';
const LEASED = 'src/features/duties/core/leased';

const BUGS: readonly Mutation[] = [
  {
    name: 'a voter without state votes at once',
    file: VOTER,
    from: "if (now < this.#abstainsUntil) return 'abstaining';",
    to: '',
  },
  {
    name: 'a voter without state abstains for only 2 s',
    file: VOTER,
    from: 'startedAt + MAX_LEASE_MS',
    to: 'startedAt + 2_000',
  },
  {
    name: 'a restarted voter forgets the running lease',
    file: VOTER,
    from: 'expiresAt: now + saved.leaseMs,',
    to: 'expiresAt: now,',
  },
  {
    name: 'a voter grants a running lease to a challenger',
    file: VOTER,
    from: "if (isRunning && !isFromHolder(saved, from, request)) return 'held';",
    to: '',
  },
  {
    name: 'a shorter renewal shortens the lease',
    file: VOTER,
    from: 'Math.max(record.expiresAt, now + request.leaseMs)',
    to: 'now + request.leaseMs',
  },
  {
    name: 'a shorter renewal shortens the stored lease',
    file: VOTER,
    from: 'expiresAt > now + request.leaseMs ? saved.leaseMs : request.leaseMs',
    to: 'request.leaseMs',
  },
  {
    name: 'an extension is not stored',
    file: VOTER,
    from: 'if (isSame && leaseMs === saved.leaseMs)',
    to: 'if (isSame)',
  },
  {
    name: 'any release ends the lease',
    file: VOTER,
    from: 'if (isFromHolder(record.saved, from, request)) record',
    to: 'record',
  },
  {
    name: 'a voter knows the holder by its name, without the claim',
    file: VOTER,
    from: ' && (claim === saved.claim || replaces === saved.claim)',
    to: '',
  },
  {
    name: 'a voter votes although the write failed',
    file: VOTER,
    from: 'if (isSaved) record.durable =',
    to: 'record.durable =',
  },
  {
    name: 'a voter replies before its record is on disk',
    file: VOTER,
    from: 'if (!mustWait) this.#reply(',
    to: 'if (true) this.#reply(',
  },
  {
    name: 'a voter forgets the highest epoch',
    file: VOTER,
    from: 'highestEpoch: Math.max(saved.highestEpoch, epoch), ',
    to: '',
  },
  { name: 'a voter ignores its promises', file: VOTER, from: ' || !(isHighest || isRenewal)', to: '' },
  {
    name: 'the holder leaves no margin for clock drift',
    file: GRANTS,
    from: 'USABLE_LEASE_SHARE = 0.97',
    to: 'USABLE_LEASE_SHARE = 1',
  },
  {
    name: 'one grant is enough',
    file: GRANTS,
    from: '[voters.length >> 1]',
    to: '[0]',
  },
  {
    name: 'the lease is timed from the reply',
    file: PROPOSER,
    from: 'this.#grants.add(voter, sentAt, leaseMs);',
    to: 'this.#grants.add(voter, now, leaseMs);',
  },
  {
    name: 'a claim is used again after its release',
    file: PROPOSER,
    from: 'this.#sendToVoters(request));\n    this.#endClaim();',
    to: 'this.#sendToVoters(request));',
  },
  {
    name: 'a resumed claim releases its partial grants',
    file: PROPOSER,
    from: ' && this.#resumed === undefined) this.#sendRelease(now);',
    to: ') this.#sendRelease(now);',
  },
  {
    name: 'a resumed claim always keeps its epoch',
    file: PROMISES,
    from: 'resumedEpoch !== undefined && isMajority(confirmations)',
    to: 'resumedEpoch !== undefined',
  },
  {
    name: 'the epoch is the wall clock alone',
    file: PROPOSER,
    from: 'Math.max(Math.floor(now + this.#wallOffset), this.#highestEpoch + 1)',
    to: 'Math.floor(now + this.#wallOffset)',
  },
  {
    name: 'one promise is enough',
    file: PROMISES,
    from: 'if (!isMajority(this.#epochs.size)) return undefined;',
    to: '',
  },
  {
    name: 'the owner leaves no time for its program',
    leaseVariant: 'duty',
    file: `${LEASED}/own-lease.ts`,
    from: 'Math.min(neededMs, leaseMs * MAX_RELEASE_SHARE)',
    to: '0',
  },
  {
    name: 'the owner releases the lease before its program has finished',
    leaseVariant: 'duty',
    file: `${LEASED}/leased-duty.ts`,
    from: 'return lease.endsAt;',
    to: 'return void lease.release(now);',
  },
  {
    name: 'a resumed owner saves the claim of its previous process',
    leaseVariant: 'planned',
    file: `${LEASED}/own-lease.ts`,
    from: 'this.#proposer?.ticket ?? this.#claim',
    to: 'this.#claim',
  },
  {
    name: 'members without a lease are ignored during an upgrade',
    leaseVariant: 'upgrade',
    file: `${LEASED}/candidates.ts`,
    from: 'const { name, status } = member;',
    to: 'const { name, status } = member;\nif (dutyStatusesOf(member).get(rule.name)?.hasLease === false) continue;',
  },
  {
    name: 'a restart does not extend the lease',
    leaseVariant: 'planned',
    file: 'src/features/duties/restart.ts',
    from: 'await leases.extend();',
    to: '',
  },
  {
    name: 'a duty that is given up before acquired has begun stays in the phase releasing',
    leaseVariant: 'combined',
    file: 'src/features/duties/core/duty.ts',
    from: "if (this.#notified === 'lost') this.#become",
    to: "if (this.#phase === 'claiming' && this.#notified === 'lost') this.#become",
  },
  {
    name: "a message to the agent's own voter is delivered inside send",
    leaseVariant: 'combined',
    file: 'src/runtime/direct.ts',
    from: 'const run = (): Promise<unknown> => Promise.resolve().then(handler);',
    to: 'const run = async (): Promise<unknown> => handler();',
  },
];

/** Bugs in the rules of leases. The scenarios of `npm run sim -- leases` must find them. */
export const LEASE_MUTATIONS: readonly Mutation[] = BUGS.map((bug) => ({
  leaseVariant: 'proposer',
  ...bug,
  name: `lease: ${bug.name}`,
}));
