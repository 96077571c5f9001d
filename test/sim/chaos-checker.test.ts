import { describe, expect, it } from 'vitest';
import { violationsIn } from '../bench/chaos/checks/index.ts';
import { drainedWithReason } from '../bench/chaos/checks/recovery.ts';
import { type Entry, type Fact, type FaultName, HOSTS, type View } from '../bench/chaos/log.ts';

/** The checker of `npm run bench -- chaos`: each invariant can fail, and each excuse covers only its documented case. */

const LEASE_S = 4;

type Entries = readonly Entry[];
const one = (at: number, host: string, fact: Fact): Entries => [{ at, host, ...fact }];
const acquired = (at: number, host: string, epoch: number) => one(at, host, { type: 'acquired', epoch });
const lost = (at: number, host: string) => one(at, host, { type: 'lost' });
const fault = (name: FaultName, host: string, from: number, to: number) => [
  ...one(from, host, { type: 'fault', fault: name }),
  ...one(to, host, { type: 'fault-end', fault: name }),
];
const run = (batch: number) => one(0, 'n1', { type: 'run', run: 'r', batch, drains: true });
const command = (at: number, type: 'resume' | 'retry') => one(at, 'n1', { type, run: 'r' });
const cancel = (at: number, host = 'n1') => [
  ...one(at, host, { type: 'cancel', run: 'r' }),
  ...one(at, host, { type: 'cancelled', run: 'r' }),
];
/** A script that runs for two seconds. */
const script = (at: number, host: string, round = 1, ok = true) => [
  ...one(at, host, { type: 'script', run: 'r', round, pid: at }),
  ...one(at + 2, host, { type: 'script-end', pid: at, ok }),
];
const write = (at: number, key: string, value: string, confirmed?: number) => [
  ...one(at, 'n2', { type: 'write', id: at, key, value }),
  ...(confirmed === undefined ? [] : one(at + 1, 'n2', { type: 'written', id: at, confirmed })),
];
const PASSING = Object.fromEntries(HOSTS.map((host) => [host, 'passing']));
/** A checkpoint at which all hosts render `view`, and n5 also renders `different`. */
const checkpoint = (view: View = {}, different: View = {}) => [
  ...HOSTS.flatMap((host) =>
    one(500, host, { type: 'view', view: { ...PASSING, ...view, ...(host === 'n5' && different) } }),
  ),
  ...one(500, '', { type: 'checkpoint' }),
];

/** Every log starts with n1 as the owner. */
const logOf = (parts: readonly Entries[]): Entries =>
  [...acquired(0, 'n1', 10), ...parts.flat()].sort((a, b) => a.at - b.at);

const takeover = acquired(12, 'n2', 11);
const twoMore = [...script(20, 'n2'), ...script(30, 'n3')];
const twoWrites = (first: number, second?: number) => [
  ...write(1, 'k1', 'a', first),
  ...write(5, 'k1', 'b', second),
];

const VIOLATIONS: readonly [invariant: string, condition: string, ...Entries[]][] = [
  ['one-owner', 'a second host acquires the duty', takeover],
  ['one-owner', 'the owner only has a slow disk', fault('slow-disk', 'n1', 5, 20), takeover],
  ['one-owner', 'the owner stops without running its script', fault('stop', 'n1', 5, 20), takeover],
  ['one-owner', 'the lease of a killed owner cannot have ended', fault('kill', 'n1', 11.5, 20), takeover],
  [
    'one-owner',
    'a stalled owner keeps working after it wakes',
    fault('stall', 'n1', 5, 20),
    takeover,
    lost(30, 'n1'),
  ],
  ['epochs-increase', 'a new owner reuses the epoch', lost(5, 'n1'), acquired(6, 'n2', 10)],
  [
    'epochs-increase',
    'a former owner returns with its old epoch',
    lost(5, 'n1'),
    takeover,
    lost(13, 'n2'),
    acquired(14, 'n1', 10),
  ],
  [
    'epochs-increase',
    'only a clock was wrong',
    fault('clock-step', 'n2', 1, 9),
    lost(5, 'n1'),
    acquired(6, 'n2', 9),
  ],
  ['has-owner', 'nobody acquires the duty again', lost(5, 'n1'), checkpoint()],
  ['has-owner', 'a killed owner never cleans up', fault('kill', 'n1', 5, 20), takeover, checkpoint()],
  ['at-most-once', 'a round runs twice', run(1), script(1, 'n2'), command(5, 'retry'), script(9, 'n2')],
  [
    'at-most-once',
    'a resume repeats the job',
    run(1),
    script(1, 'n2'),
    command(5, 'resume'),
    script(9, 'n2', 2),
  ],
  ['batch-limit', 'the canary is not alone', run(2), script(1, 'n2'), script(2, 'n3')],
  [
    'batch-limit',
    'three run in a batch of two',
    run(2),
    script(1, 'n2'),
    script(5, 'n3'),
    script(5.5, 'n4'),
    script(6, 'n5'),
  ],
  ['stays-cancelled', 'more targets start than had a slot', run(1), cancel(10), twoMore],
  ['stays-cancelled', 'a target starts much later', run(1), cancel(10), script(200, 'n2')],
  [
    'stays-cancelled',
    'a restart follows a full disk',
    run(1),
    fault('full-disk', 'n1', 5, 12),
    cancel(10),
    fault('restart', 'n1', 13, 14),
    twoMore,
  ],
  ['settings-converge', 'one host has another value', twoWrites(5, 5), checkpoint({ k1: 'b' }, { k1: 'a' })],
  ['settings-survive', 'an earlier value returns', twoWrites(5, 3), checkpoint({ k1: 'a' })],
  ['settings-survive', 'a confirmed value disappears', write(1, 'k1', 'a', 3), checkpoint()],
  ['services-converge', 'one host lists a failure', checkpoint({}, { n2: 'failed' })],
  [
    'services-converge',
    'one host misses a registration',
    write(1, 'n2/api', '1', 5),
    checkpoint({ 'n2/api': '1' }, { 'n2/api': '' }),
  ],
  [
    'services-survive',
    'a crash loses a registration',
    write(1, 'n2/api', '1', 5),
    fault('kill', 'n2', 9, 12),
    checkpoint(),
  ],
  ['no-host-left-drained', 'a host stays in maintenance', checkpoint({ n2: 'maintenance' })],
  ['agent-runs', 'an agent exits', one(1, 'n2', { type: 'broken', text: 'exited with 1' })],
];

const ALLOWED: readonly [condition: string, ...Entries[]][] = [
  ['a handover', lost(5, 'n1'), takeover, checkpoint()],
  ['an owner that repeats its script', acquired(5, 'n1', 10)],
  ['a takeover from a killed owner', fault('kill', 'n1', 5, 20), takeover, lost(21, 'n1'), checkpoint()],
  ['a takeover from a stalled owner', fault('stall', 'n1', 5, 20), takeover, lost(21, 'n1'), checkpoint()],
  [
    'a lower epoch after a wrong clock and lost votes',
    fault('clock-step', 'n2', 1, 9),
    fault('lost-state', 'n3', 2, 3),
    lost(5, 'n1'),
    acquired(6, 'n2', 9),
  ],
  ['a retry', run(1), script(1, 'n2', 1, false), command(5, 'retry'), script(9, 'n2', 2)],
  [
    'a repetition after the run records were lost',
    run(1),
    script(1, 'n2'),
    fault('lost-state', 'n2', 5, 6),
    script(9, 'n2'),
  ],
  ['a full batch', run(2), script(1, 'n2'), script(5, 'n3'), script(6, 'n4')],
  [
    'a script that has outlived its agent',
    run(1),
    script(1, 'n2'),
    fault('kill', 'n2', 1.5, 9),
    script(2, 'n3'),
  ],
  ['a start that was under way at the cancellation', run(1), cancel(10), script(11, 'n2')],
  ['a resumed run', run(1), cancel(10), command(15, 'resume'), twoMore],
  [
    'a crash before the cancellation could be saved',
    run(1),
    fault('full-disk', 'n1', 5, 15),
    cancel(10),
    fault('kill', 'n1', 13, 14),
    twoMore,
  ],
  [
    'an earlier value that the confirming members may not have known',
    twoWrites(2, 3),
    checkpoint({ k1: 'a' }),
  ],
  ['a write without a reply that took effect', twoWrites(5), checkpoint({ k1: 'b' })],
  ['a write without a reply that had no effect', twoWrites(5), checkpoint({ k1: 'a' })],
  [
    'a registration that was lost with the disk',
    write(1, 'n2/api', '1', 5),
    fault('lost-state', 'n2', 9, 12),
    checkpoint(),
  ],
];

describe('the checker of the chaos benchmark', () => {
  it.each(VIOLATIONS)('reports %s if %s', (invariant, _condition, ...parts) => {
    expect(violationsIn(logOf(parts), LEASE_S).map((violation) => violation.invariant)).toEqual([invariant]);
  });

  it.each(ALLOWED)('accepts %s', (_condition, ...parts) => {
    expect(violationsIn(logOf(parts), LEASE_S)).toEqual([]);
  });

  it('excuses a drained host only after a failed script, or an exit during the drain', () => {
    const log = logOf([
      run(1),
      script(1, 'n2'),
      script(5, 'n3', 1, false),
      one(9, 'n1', { type: 'view', view: { n4: 'maintenance', n5: 'maintenance' } }),
      fault('kill', 'n2', 10, 12),
      fault('kill', 'n4', 10, 12),
      fault('restart', 'n5', 10, 12),
    ]);
    expect(drainedWithReason(log)).toEqual(['n3', 'n4']);
    expect(drainedWithReason([...log, ...checkpoint()])).toEqual([]);
  });
});
