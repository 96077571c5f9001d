import type { ClusterEvent, MemberEventType, MemberStatus } from '../../../src/events/event.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { Check, Complain } from './check.ts';

type Standing = 'unknown' | 'present' | 'failed' | 'left';

/** The events that are valid in each status (serf.md 6.2). A forced removal may end any status. */
const LEGAL: Readonly<Record<Standing, readonly MemberEventType[]>> = {
  unknown: ['member-join'],
  present: ['member-update', 'member-leave', 'member-failed'],
  failed: ['member-join', 'member-leave', 'member-reap'],
  left: ['member-join', 'member-reap'],
};

const AFTER: Readonly<Record<MemberEventType, Standing>> = {
  'member-join': 'present',
  'member-update': 'present',
  'member-leave': 'left',
  'member-failed': 'failed',
  'member-reap': 'unknown',
};

interface Folded {
  readonly standing: Standing;
  readonly tags: string;
}

const REMEMBERED: Folded = { standing: 'failed', tags: '' };

/** The member list that results from each process's published events. */
class Folds {
  readonly #byNode = new Map<SimNode, Map<string, Folded>>();

  /** A process begins with the failures that its previous run published. */
  of(node: SimNode): Map<string, Folded> {
    const fold =
      this.#byNode.get(node) ??
      new Map((node.config.rememberedFailures ?? []).map(({ name }) => [name, REMEMBERED]));
    this.#byNode.set(node, fold);
    return fold;
  }

  forget(node: SimNode): void {
    this.#byNode.delete(node);
  }

  take(
    node: SimNode,
    event: ClusterEvent,
    onStep: (name: string, from: Standing, type: MemberEventType) => void,
  ): void {
    if (!('members' in event)) return;
    const fold = this.of(node);
    for (const { name, tags } of event.members) {
      onStep(name, fold.get(name)?.standing ?? 'unknown', event.type);
      const standing = AFTER[event.type];
      if (standing === 'unknown') fold.delete(name);
      else fold.set(name, { standing, tags: tagText(tags) });
    }
  }
}

/**
 * The events about a member occur in a valid order. For example, a member cannot leave before it joins
 * (serf.md 6.2).
 */
export function eventOrderCheck(complain: Complain): Check {
  const folds = new Folds();
  return {
    started: (node) => folds.forget(node),
    published(node, event) {
      folds.take(node, event, (name, from, type) => {
        // A failure may be published again only if the member's return was held back (serf.md 15.4).
        const isAgain =
          from === 'failed' && type === 'member-failed' && node.serf.counters.has('flapping:held');
        if (!LEGAL[from].includes(type) && !isAgain)
          complain(`${node.name} published ${type} of ${name}, which was ${from}`);
      });
    },
  };
}

/**
 * Replaying a process's events always yields its member list, including tags. According to the events, a
 * flapping member stays failed.
 */
export function foldCheck(complain: Complain): Check {
  const folds = new Folds();
  return {
    started: (node) => folds.forget(node),
    published: (node, event) => folds.take(node, event, () => {}),
    poll(cluster: SimCluster, membersOf) {
      for (const node of cluster.running) {
        const fold = folds.of(node);
        const members = membersOf(node);
        const { flapping } = node.serf.peerHealth();
        for (const { name, status, tags } of members) {
          const folded = fold.get(name);
          if (folded?.standing !== (flapping.has(name) ? 'failed' : standingOf(status))) {
            complain(
              `${node.name} lists ${name} as ${status}, its events say ${folded?.standing ?? 'unknown'}`,
            );
          } else if (folded.standing === 'present' && folded.tags !== tagText(tags)) {
            complain(`${node.name} lists ${name} with tags ${tagText(tags)}, its events say ${folded.tags}`);
          }
        }
        if (fold.size !== members.length) {
          const listed = new Set(members.map(({ name }) => name));
          // A remembered failure is dropped without an event if it has expired or belongs to another cluster.
          const more = [...fold.keys()].filter((name) => !listed.has(name) && fold.get(name) !== REMEMBERED);
          if (more.length > 0)
            complain(`${node.name} does not list ${more.join(', ')}, of which its events tell`);
        }
      }
    },
  };
}

/**
 * A running node that has not begun to leave considers itself alive, and never publishes anything to the
 * contrary.
 */
export function selfCheck(complain: Complain): Check {
  return {
    published(node, event) {
      if (event.type !== 'member-failed' && event.type !== 'member-leave' && event.type !== 'member-reap')
        return;
      const isSelf = event.members.some(({ name }) => name === node.name);
      if (isSelf && node.serf.state === 'alive') complain(`${node.name} published ${event.type} of itself`);
    },
    poll(cluster: SimCluster) {
      for (const node of cluster.running) {
        if (node.serf.state !== 'alive') continue;
        const { status } = node.swim.self;
        if (status !== 'alive') complain(`${node.name} holds itself for ${status}`);
        const own = node.serf.localMember().status;
        if (own !== 'alive') complain(`${node.name} lists itself as ${own}`);
      }
    },
  };
}

/** A node never reports a member as failed while it lists that member as left. */
export function leaverCheck(complain: Complain): Check {
  const leaving = new Map<SimNode, Set<string>>();
  return {
    started: (node) => void leaving.delete(node),
    poll(cluster: SimCluster, membersOf) {
      for (const node of cluster.running) {
        leaving.set(
          node,
          new Set(membersOf(node).flatMap(({ name, status }) => (status === 'left' ? [name] : []))),
        );
      }
    },
    published(node, event) {
      if (!('members' in event)) return;
      const known = leaving.get(node);
      for (const { name } of event.members) {
        if (event.type === 'member-join') known?.delete(name);
        if (event.type === 'member-failed' && known?.has(name) === true) {
          complain(`${node.name} published member-failed of ${name}, which had left`);
        }
      }
    },
  };
}

function standingOf(status: MemberStatus): Standing {
  switch (status) {
    case 'alive':
    case 'leaving':
      return 'present';
    case 'none':
      return 'unknown';
    default:
      return status;
  }
}

/** Tag maps are replaced and never modified, so their string form can be cached. */
const tagTexts = new WeakMap<ReadonlyMap<string, string>, string>();

function tagText(tags: ReadonlyMap<string, string>): string {
  const known = tagTexts.get(tags);
  if (known !== undefined) return known;
  const pairs = [...tags].map(([key, value]) => `${key}=${value}`);
  const text = pairs.sort().join(',');
  tagTexts.set(tags, text);
  return text;
}
