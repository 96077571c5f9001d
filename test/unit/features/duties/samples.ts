import type { MemberInfo } from '../../../../src/events/event.ts';
import { type ClusterView, Duties } from '../../../../src/features/duties/core/duties.ts';
import type { DutyRule } from '../../../../src/features/duties/core/ownership.ts';
import type { Clock } from '../../../../src/system/platform/clock.ts';
import { clusterFacts, member, ownAddress } from '../../../support/member.ts';

/** The clock that `vi.useFakeTimers` controls. */
export const FAKE_CLOCK: Clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  hostNow: () => performance.now(),
  uptime: () => performance.now(),
  after(ms, action) {
    const timer = setTimeout(action, Math.max(1, ms));
    return () => clearTimeout(timer);
  },
  soon: (action) => void setTimeout(action),
};

export const GRACE_MS = 5_000;

export function rule(more: Partial<DutyRule> = {}): DutyRule {
  return {
    name: 'vip',
    count: 1,
    weight: 1,
    sticky: true,
    quorum: 0,
    graceMs: GRACE_MS,
    leaseMs: 0,
    voters: [],
    checks: [],
    hasRank: false,
    ...more,
  };
}

/** A member of ours that offers `vip`; `tags` add to that. */
export function host(name: string, tags: Record<string, string> = {}, more: Partial<MemberInfo> = {}) {
  return member(name, {
    tags: new Map(Object.entries({ duties: 'vip', ...tags })),
    agent: 'reeve 0.2.0',
    addr: ownAddress(name),
    ...more,
  });
}

/** One node among members that a test makes up; its own tags are what it announces. */
export class Subject {
  readonly duties: Duties;
  readonly told: string[] = [];
  members: readonly MemberInfo[];
  sight: Partial<ClusterView> = {};
  /** Tags of this node besides those of its duties. */
  own: Record<string, string> = {};
  /** These have no room for those of its duties. */
  isFull = false;
  now = 0;

  constructor(
    members: readonly MemberInfo[],
    { rules = [rule()], held }: { rules?: readonly DutyRule[]; held?: Record<string, number> } = {},
  ) {
    this.members = members;
    const memory = held && { held: new Map(Object.entries(held)), seen: [] };
    this.duties = new Duties(0, rules, memory);
  }

  /** Lets time pass as a host does, with a look each second, and its program done at once. */
  run(ms: number): this {
    for (const end = this.now + ms; this.now < end;) {
      this.now = Math.min(end, this.now + 1_000);
      this.look();
    }
    return this;
  }

  look({ isHeard = true } = {}): this {
    const kept = this.isFull ? {} : Object.fromEntries(this.duties.tags);
    const self = host('me', { ...this.own, ...kept });
    this.duties.evaluate(this.now, {
      self: 'me',
      wall: 1_000_000 + this.now,
      ...clusterFacts([self, ...this.members]),
      ...this.sight,
    });
    for (const duty of this.duties.all) {
      if (duty.pendingTransition === undefined) continue;
      this.told.push(`${duty.pendingTransition} ${duty.rule.name}`);
      const { pendingTransition: news } = duty;
      duty.beginNotify();
      if (isHeard) duty.endNotify(news);
    }
    return this;
  }

  get phase() {
    return this.duties.get('vip')?.phase;
  }

  get why() {
    return this.duties.get('vip')?.why;
  }
}
