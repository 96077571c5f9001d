import { describe, expect, it } from 'vitest';
import { MAX_NAME_LENGTH } from '../../../../src/swim/members/admission.ts';
import { SuspectPings } from '../../../../src/swim/probe/suspect-pings.ts';
import { SuspicionRepeater } from '../../../../src/swim/probe/suspicion-repeats.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { recordingBench } from '../recording.ts';

function setup(alive: number) {
  const bench = recordingBench();
  const { context, acks, sender } = bench;
  bench.add(alive, 'alive');
  const repeater = new SuspicionRepeater(context, new SuspectPings(context, acks, sender));
  /** Returns the members named in the suspect messages sent between the previous call and the time `end`. */
  const namesBy = (end: number): string[] => {
    bench.runUntil(end);
    return [...new Set(bench.take('suspect').map(({ node }) => node))].sort();
  };
  const rejoin = (name: string, leaves = [7]): void => {
    for (const incarnation of leaves) repeater.left({ name, incarnation, from: name });
    repeater.joined(0, { facts: facts(name), incarnation: 1, bootstrap: false });
  };
  return { ...bench, repeater, namesBy, rejoin };
}

describe('when a partition heals', () => {
  it('the other dead members are notified at most once per probe interval', () => {
    const { repeater, add, namesBy } = setup(2);
    add(2, 'dead');
    add(1, 'left');
    const notified = [0, 500, 1_000].map((now) => {
      repeater.notifyDeadMembers(now, 'dead0');
      return namesBy(now + 500);
    });
    expect(notified).toEqual([['dead1'], [], ['dead1']]);
  });

  it('a node of a large cluster notifies only some dead members', () => {
    const { repeater, add, namesBy } = setup(50);
    add(50, 'dead');
    repeater.notifyDeadMembers(0, 'dead0');
    expect(namesBy(0).length).toSatisfy((count) => count > 0 && count < 25);
  });
});

describe('a rejoining member', () => {
  it('is notified of its latest leave, even if an older leave arrived last', () => {
    const { rejoin, take } = setup(1);
    rejoin('b', [7, 3]);
    expect(take('suspect')).toMatchObject([{ node: 'b', incarnation: 7 }]);
  });

  it('is notified by only some nodes of a large cluster', () => {
    const { rejoin, namesBy } = setup(200);
    for (let i = 0; i < 50; i += 1) rejoin(`member-${i}`);
    expect(namesBy(0).length).toSatisfy((count) => count > 0 && count < 25);
  });

  it('is not notified if its name is too long to remember', () => {
    const { rejoin, namesBy } = setup(1);
    for (const length of [MAX_NAME_LENGTH, MAX_NAME_LENGTH + 1]) rejoin('x'.repeat(length));
    expect(namesBy(0).map(({ length }) => length)).toEqual([MAX_NAME_LENGTH]);
  });
});

it('never notifies this node, and never defers its leave', () => {
  const { repeater, rejoin, namesBy } = setup(1);
  rejoin('a');
  repeater.notify(0, { facts: facts('a'), incarnation: 1 });
  expect(namesBy(0)).toEqual([]);
  expect(repeater.isBeingRefuted(0, { name: 'a', incarnation: 7, from: 'a' })).toBe(false);
});
