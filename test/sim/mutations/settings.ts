import type { Mutation } from './mutation.ts';

const COPY = 'src/features/settings/core/copy.ts';
const REPLICA = 'src/features/settings/core/replica.ts';
const NODE = 'src/features/settings/core/settings-node.ts';

const BUGS: readonly Mutation[] = [
  {
    name: 'a merge ignores the version vector',
    file: COPY,
    from: 'if (other.hasDropped(entry)) continue;',
    to: '',
  },
  {
    name: 'a merge drops writes that the other copy has not seen',
    file: COPY,
    from: 'return this.hasSeen(entry) && (',
    to: 'return !this.isEmpty && (',
  },
  {
    name: 'the earlier of two concurrent writes wins',
    file: COPY,
    from: 'compareWrites(entry, rival) > 0',
    to: 'compareWrites(entry, rival) < 0',
  },
  {
    name: 'a merged copy has no size limit',
    file: COPY,
    from: ' || bytes + sizeOf(entry) > MAX_MERGED_BYTES',
    to: '',
  },
  {
    name: 'the clock of a write is only the wall clock',
    file: REPLICA,
    from: 'Math.max(at, previous + 1)',
    to: 'at',
  },
  {
    name: 'a long-absent member keeps its copy',
    file: REPLICA,
    from: 'Math.abs(age - this.#age) <= this.#retentionMs',
    to: 'true',
  },
  {
    name: 'a member discards its copy after a short absence',
    file: REPLICA,
    from: 'Math.abs(age - this.#age) <= this.#retentionMs',
    to: 'Math.abs(age - this.#age) <= this.#retentionMs / 30',
  },
  {
    name: 'tombstones expire after one day',
    file: REPLICA,
    from: 'withoutTombstonesUpTo(this.#age - this.#retentionMs)',
    to: 'withoutTombstonesUpTo(this.#age - this.#retentionMs / 30)',
  },
  {
    name: 'time in isolation counts as contact',
    file: REPLICA,
    from: 'Math.min(gapMs, this.#maxContactGapMs)',
    to: 'gapMs',
  },
  {
    name: 'a single write is applied to a different copy',
    file: REPLICA,
    from: 'write?.base === own.digest',
    to: 'write !== undefined',
  },
  {
    name: 'the copy is not saved',
    file: REPLICA,
    from: 'this.#parts.save();',
    to: '',
  },
  {
    name: 'a member that does not answer counts as confirmed',
    file: 'src/features/settings/core/confirmation.ts',
    from: "[member, 'unconfirmed']",
    to: "[member, 'confirmed']",
  },
  {
    name: 'a member that has not saved a write counts as confirmed',
    file: 'src/features/settings/core/confirmation.ts',
    from: 'result.savedSeq ?? Infinity',
    to: 'Infinity',
  },
  {
    name: 'nobody offers the copy to a new member',
    file: NODE,
    from: '< GREETERS',
    to: '< 0',
  },
];

export const SETTINGS_MUTATIONS: readonly Mutation[] = BUGS.map((bug) => ({
  ...bug,
  name: `settings: ${bug.name}`,
  scenarios: 'settings',
}));
