import { describe, expect, it } from 'vitest';
import type { QueryParams } from '../../../../src/base/requests.ts';
import type { QueryTally } from '../../../../src/serf/effects.ts';
import { MAX_PATTERN_LENGTH } from '../../../../src/serf/queries/filter.ts';
import { queryTargetsOf } from '../../../../src/serf/queries/params.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf, type SerfNode, type SerfOverrides } from '../../../support/machines/serf-node.ts';
import { bench, facts, statusesOn } from '../../../support/machines/serf-parts.ts';

const GRACE_MS = 1_000;

/** n1 asks; n2 is a web server, n3 a database. */
function three(settings: SerfOverrides = {}) {
  const world = new World(7);
  const nodes = ['', 'web', 'db'].map((role, i) =>
    addSerf(world, `n${i + 1}`, i + 1, { ...settings, ...(role === '' ? {} : { tags: { role } }) }),
  );
  const [n1, n2, n3] = nodes as [SerfNode, SerfNode, SerfNode];
  for (const node of [n2, n3]) node.join(n1);
  world.run(5_000);
  return { world, n1, n2, n3 };
}

/** Asks on n1 for a minute; `over` is the tally once the query has ended. */
function ask(node: SerfNode, params: Partial<QueryParams>) {
  const operation = node.ask({ name: 'load', timeoutMs: 60_000, ...params });
  return { over: (): QueryTally | undefined => node.tallies.get(operation) };
}

/** Each node's handlers answer what has come so far. */
function answer(...nodes: SerfNode[]) {
  for (const node of nodes) {
    const query = node.queries().at(-1)!;
    node.run((now) => node.serf.respond(now, query.id, Buffer.from('ok')));
  }
}

describe('a query that runs until all members have answered', () => {
  it('ends when the last alive member has answered, and not before', () => {
    const { world, n1, n2, n3 } = three();
    const { over } = ask(n1, { until: 'responses', requestAck: true });
    world.run(GRACE_MS);
    answer(n1, n2);
    world.run(GRACE_MS);
    expect(over()).toBeUndefined();
    answer(n3);
    world.run(GRACE_MS);
    expect(over()).toEqual({ answered: ['n1', 'n2', 'n3'], acknowledged: [], silent: [] });
  });

  it('acknowledgements do not end it; at the deadline the tally tells answers from mere acknowledgements', () => {
    const { world, n1, n2 } = three();
    const { over } = ask(n1, { until: 'responses', requestAck: true, timeoutMs: 10_000 });
    world.run(GRACE_MS);
    answer(n2);
    world.run(8_900);
    expect(over()).toBeUndefined();
    world.run(200);
    expect(over()).toEqual({ answered: ['n2'], acknowledged: ['n1', 'n3'], silent: [] });
  });

  it('waits only for members the node and tag filters let through', () => {
    const { world, n1, n2 } = three();
    const byTag = ask(n1, { until: 'responses', filterTags: new Map([['role', '^w']]) });
    world.run(GRACE_MS);
    answer(n2);
    const byName = ask(n1, { until: 'responses', filterNodes: ['n2'] });
    world.run(GRACE_MS);
    answer(n2);
    world.run(GRACE_MS);
    expect(byTag.over()?.answered).toEqual(['n2']);
    expect(byName.over()?.answered).toEqual(['n2']);
  });

  it('ends at once when no member matches, and reports the requested names as silent', () => {
    const { world, n1 } = three();
    const { over } = ask(n1, { until: 'responses', filterNodes: ['ghost'] });
    expect(over()).toBeUndefined();
    world.run(1);
    expect(over()).toEqual({ answered: [], acknowledged: [], silent: ['ghost'] });
  });

  it('does not wait for a member that fails meanwhile, and calls it silent', () => {
    const { world, n1, n2, n3 } = three();
    // Without power, so that it is suspected first.
    world.kill(n3.address, { powerLoss: true });
    const { over } = ask(n1, { until: 'responses' });
    world.run(GRACE_MS);
    answer(n1, n2);
    world.run(GRACE_MS);
    expect(over()).toBeUndefined();
    world.run(25_000);
    expect(n1.view()).toContain('n3:failed');
    expect(over()).toEqual({ answered: ['n1', 'n2'], acknowledged: [], silent: ['n3'] });
  });

  it('does not wait for a member that leaves meanwhile', () => {
    const { world, n1, n2, n3 } = three();
    const { over } = ask(n1, { until: 'responses' });
    world.run(GRACE_MS);
    answer(n1, n2);
    n3.run((now, id) => n3.serf.leave(now, id));
    world.run(8_000);
    expect(over()?.silent).toEqual(['n3']);
  });
});

describe('a query that runs until all members have acknowledged', () => {
  it('ends with the last acknowledgement, within a second of asking', () => {
    const { world, n1 } = three();
    const { over } = ask(n1, { until: 'acks', requestAck: true });
    world.run(GRACE_MS);
    expect(over()).toEqual({ answered: [], acknowledged: ['n1', 'n2', 'n3'], silent: [] });
  });

  it('counts an answer as an acknowledgement', () => {
    const { world, n1, n2, n3 } = three();
    const { over } = ask(n1, { until: 'acks' });
    world.run(GRACE_MS);
    answer(n1, n2, n3);
    world.run(GRACE_MS);
    expect(over()?.answered).toEqual(['n1', 'n2', 'n3']);
  });
});

describe('a query that runs until its deadline', () => {
  it('keeps running after all members have answered, and still reports the tally', () => {
    const { world, n1, n2, n3 } = three();
    const { over } = ask(n1, { timeoutMs: 10_000 });
    world.run(GRACE_MS);
    answer(n1, n2, n3);
    world.run(8_900);
    expect(over()).toBeUndefined();
    world.run(200);
    expect(over()).toEqual({ answered: ['n1', 'n2', 'n3'], acknowledged: [], silent: [] });
  });
});

describe('a query whose sender was paused past the deadline', () => {
  it('ends when the sender resumes, and answers that waited in its sockets are too late', () => {
    const { world, n1, n2, n3 } = three();
    const { over } = ask(n1, { until: 'deadline', requestAck: true, timeoutMs: 5_000 });
    world.run(GRACE_MS);
    answer(n2);
    world.run(GRACE_MS);
    world.pause(n1.address);
    answer(n3);
    world.run(10_000);
    world.resume(n1.address);
    world.run(GRACE_MS);
    expect(over()).toEqual({ answered: ['n2'], acknowledged: ['n1', 'n3'], silent: [] });
  });
});

describe('the recipients of a query', () => {
  const membership = statusesOn(bench());
  membership.joined(0, facts('a', 1, { role: 'web' }));
  membership.joined(0, facts('b', 2, { role: 'db' }));
  membership.joined(0, facts('c', 3));
  membership.gone(0, 'b');
  const { members } = membership;
  const audience = (filterNodes: string[], filterTags: Record<string, string> = {}) =>
    queryTargetsOf({ filterNodes, filterTags: new Map(Object.entries(filterTags)) }, members);

  it.each([
    { title: 'alive members alone', nodes: [], tags: {}, alive: ['a', 'c'], absent: [] },
    {
      title: 'those named, absent ones apart',
      nodes: ['a', 'b', 'x'],
      tags: {},
      alive: ['a'],
      absent: ['b', 'x'],
    },
    { title: 'a missing tag is empty text', nodes: [], tags: { role: '^$' }, alive: ['c'], absent: [] },
    { title: 'expressions are searched', nodes: [], tags: { role: 'e' }, alive: ['a'], absent: [] },
    { title: 'every filter must pass', nodes: ['c'], tags: { role: 'web' }, alive: [], absent: [] },
  ])('$title', ({ nodes, tags, alive, absent }) => {
    expect(audience(nodes, tags)).toEqual({ alive: new Set(alive), absent });
  });

  it.each(['(', 'a{1000}', 'x'.repeat(MAX_PATTERN_LENGTH + 1)])(
    'are unknown when an expression cannot be evaluated locally: %.12s',
    (expr) => {
      expect(audience([], { role: expr })).toBeUndefined();
    },
  );
});
