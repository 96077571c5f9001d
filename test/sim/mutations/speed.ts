import type { Mutation } from './mutation.ts';

/**
 * Bugs in reeve's extensions to Serf: rings, fast failure checks, doubted claims, flapping members and event
 * pacing.
 */
export const SPEED_MUTATIONS: readonly Mutation[] = [
  {
    name: 'the silence of who is accused counts as an answer',
    file: 'src/swim/probe/suspect-pings.ts',
    from: 'pending.over(due, claim, false);',
    to: 'pending.over(due, claim, true);',
  },
  {
    name: 'one refused connection proves a death',
    file: 'src/swim/probe/fast-failure.ts',
    from: 'this.#askUntil(at, check, at + this.#graceMs - EXIT_MS);',
    to: 'this.#decide(at, check);',
  },
  {
    name: 'two who know of a death confirm it to each other for ever',
    file: 'src/swim/members/late-suspicions.ts',
    from: 'if (this.#confirmed.has(claim)) return undefined;',
    to: '',
  },
  {
    name: 'an accuser is believed whom no other member confirms',
    file: 'src/swim/probe/fast-failure.ts',
    from: 'if (!isConfirmed || (!isGone && isUnreliable)) {',
    to: 'if (!isGone && this.#isSilenceAmbiguous(now)) {',
  },
  {
    name: 'the end of a lifeline means nothing',
    file: 'src/swim/probe/liveness-connections.ts',
    from: 'if (now - since >= HELD_MS)',
    to: 'if (now < since)',
  },
  {
    name: 'news never leaves',
    file: 'src/swim/broadcasts/eager-push.ts',
    from: 'if (this.#sender.newBytes === 0) return;\n    const hasWaited',
    to: 'if (this.#sender.newBytes >= 0) return;\n    const hasWaited',
  },
  {
    name: 'news for which there is nobody yet is lost',
    file: 'src/swim/broadcasts/queue.ts',
    from: 'else this.#settle(entry);',
    to: 'else void entry;',
  },
  {
    name: 'rings never follow who comes and goes',
    file: 'src/swim/members/rings.ts',
    from: 'if (this.#isStale || name === this.#self) return;',
    to: 'return;',
  },
  {
    name: 'everybody has the same successors',
    file: 'src/swim/members/rings.ts',
    from: '(place - own) >>> 0',
    to: 'place',
  },
  {
    name: 'credit for news is never earned again',
    file: 'src/swim/broadcasts/eager-push.ts',
    from: 'const { availableAt } = this.#budget;',
    to: 'const availableAt = this.#waitedBytes > 0 ? now : now + this.#context.config.gossipIntervalMs;',
  },
  {
    name: 'an event that comes back is passed on again',
    file: 'src/serf/delegate.ts',
    from: 'return known;',
    to: "if (queues.events.size < 3) queues.pass('events', payload);\nreturn undefined;",
  },
  {
    name: 'a restart has no grace',
    file: 'src/swim/probe/fast-failure.ts',
    from: 'const GRACE_MS = 1_250;',
    to: 'const GRACE_MS = 700;',
  },
  {
    name: 'whoever was cut off is believed, by itself and by others',
    file: 'src/swim/config.ts',
    from: 'deaths: { asksBack: true,',
    to: 'deaths: { asksBack: false,',
  },
  {
    name: 'rounds go on beside a trickle of events',
    file: 'src/swim/gossiper.ts',
    from: 'this.#eagerPush.isLowTraffic(now) &&',
    to: 'false &&',
  },
  {
    name: 'all members of a stream send in step',
    file: 'src/swim/broadcasts/send-budget.ts',
    from: 'phaseOf(config.name)',
    to: '1',
  },
  {
    name: 'no reminder for a member that started again',
    file: 'src/swim/members/membership.ts',
    from: 'else this.#suspicionRepeater.notify(now, known);',
    to: '',
  },
  {
    name: 'no reminder for successors when many die',
    file: 'src/swim/members/death-repeats.ts',
    from: 'names.add(name);',
    to: '',
  },
  {
    name: 'a flapping member is never held',
    file: 'src/serf/events/flapping.ts',
    from: 'this.#suppressed.add(name);',
    to: '',
  },
  {
    name: 'a flapping member is held for ever',
    file: 'src/serf/events/flapping.ts',
    from: '(due) => this.release(due, name)',
    to: '() => undefined',
  },
  {
    name: 'the return of a flapping member is never told',
    file: 'src/serf/events/flapping.ts',
    from: 'if (isUp || wasSeen)',
    to: 'if (!isUp && wasSeen)',
  },
  {
    name: 'events need no receipts',
    file: 'src/serf/events/backpressure.ts',
    from: 'this.#open.push(receipt);',
    to: '',
  },
  {
    name: 'receipts make no room',
    file: 'src/serf/events/backpressure.ts',
    from: 'member !== name || at > last',
    to: 'true',
  },
];
