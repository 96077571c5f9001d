import { describe, expect, it } from 'vitest';
import type { Explanation } from '../../../../src/api/history.ts';
import { explain } from '../../../../src/features/why/why.ts';
import { Journal } from '../../../../src/runtime/history/journal.ts';
import { blockInbound, blockOutbound, separate } from '../../../../src/sim/world/network/conditions.ts';
import { addHistoryNode, historyCluster } from '../../../support/machines/history-nodes.ts';

/** What a person is told about real faults: the protocol itself runs, in virtual time, and each node keeps its history. */

const NAMES = ['web1', 'web2', 'web3', 'web4', 'web5', 'db1', 'db2'];
type Cluster = ReturnType<typeof historyCluster>;

/** A cluster of seven to which something happens at 14:01:00. */
function having(act: (cluster: Cluster) => void, tags?: Parameters<typeof historyCluster>[1]): Cluster {
  const cluster = historyCluster(NAMES, tags);
  act(cluster);
  return cluster;
}

const words = ({ verdict, sentences, next }: Explanation): string =>
  [verdict, ...sentences, ...next].join('\n');

describe('why a member is failed', () => {
  it('is explained both by a node that saw its process exit and by one that learned of it through gossip', () => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db1').address);
      world.run(30_000);
    });
    expect(at('web2').why('db1')).toEqual({
      verdict: 'db1 failed at 14:01:01 (29s ago): its host is up, but the agent is not running.',
      sentences: [
        expect.stringMatching(
          /^At 14:01:01 the host of db1 refused connections to the agent's port, and \d+ indirect pings failed: nothing is listening there\.$/,
        ),
      ],
      next: [
        'Start the agent on 127.0.0.6: systemctl enable --now reeve',
        "To see why the agent exited: journalctl -u reeve -n 50. If the log ends abruptly: journalctl -k | grep -i 'out of memory'",
        'If db1 does not rejoin once it is reachable, run reeve health there. If db1 is gone permanently: reeve force-leave db1',
      ],
    });
    expect(at('web1').why('db1')).toMatchObject({
      verdict: 'db1 failed at 14:01:01 (29s ago): its host is up, but the agent is not running.',
      sentences: [
        expect.stringMatching(
          /^At 14:01:01 web\d declared db1 failed immediately, without a suspicion period/,
        ),
      ],
    });
  });

  it('asks for no repair of an ephemeral host', () => {
    const { world, at } = historyCluster(NAMES, () => ({ 'reeve.ephemeral': '1' }));
    world.kill(at('db1').address);
    world.run(30_000);
    expect(at('web1').why('db1').next).toEqual([expect.stringContaining('db1 is ephemeral')]);
  });

  it('is explained by probing its port now if the cause was unknown at the time', () => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db1').address, { powerLoss: true });
      world.run(30_000);
    });
    expect(at('web1').why('db1', [], 'refused')).toMatchObject({
      verdict: expect.stringContaining('its host is up, but the agent is not running'),
      sentences: expect.arrayContaining([
        "Its host now refuses connections to the agent's port: nothing is listening there.",
      ]),
    });
    expect(words(at('web1').why('db1', [], 'silent'))).toContain('nothing on its host answers');
    const apart = at('web1').why('db1', [], 'accepts');
    expect(apart.verdict).toContain('its port accepts connections, but the agent does not answer');
    expect(apart.next[0]).toMatch(/^On 127\.0\.0\.6: reeve health/);
  });

  it('does not claim that the host is up when its port no longer answers', () => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db1').address);
      world.run(30_000);
    });
    for (const name of ['web1', 'web2']) {
      expect(at(name).why('db1', [], 'silent').verdict).toContain('nothing on its host answers');
    }
  });

  it('does not attribute a failure to the member that reported it', () => {
    const history = new Journal({ entries: 100, ageMs: 60_000 });
    history.add({ type: 'failed', node: 'db1', by: 'web2', proof: 'told' });
    history.add({ type: 'leave', node: 'web2', proof: 'force-leave' });
    const members = [{ name: 'web2', status: 'left', address: '10.0.0.2:7946', tags: new Map() }] as const;
    const found = explain({ node: 'web2', self: 'web1', now: new Date(), members, history, problems: [] });
    expect(found.sentences).toEqual(['Members no longer try to reconnect to web2.']);
  });

  it("quotes a member's name for the shell in suggested commands", () => {
    const evil = 'x; reboot';
    const { world, at } = historyCluster(['web1', 'web2', evil]);
    world.kill(at(evil).address);
    world.run(30_000);
    expect(at('web1').why(evil).next.at(-1)).toContain("reeve force-leave 'x; reboot'");
  });

  it('names the node that got no answer from an unreachable host, what it tried, and how long that took', () => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db1').address, { powerLoss: true });
      world.run(30_000);
    });
    const { verdict, sentences, next } = at('web1').why('db1');
    // When exactly, and by whom, is the protocol's business.
    expect(verdict).toMatch(/^db1 failed at 14:01:0\d \(2\ds ago\): nothing on its host answers\.$/);
    expect(sentences.join('\n')).toMatch(/^At 14:01:0\d web\d.* got no answer from db1\.$/m);
    expect(sentences.at(-1)).toMatch(
      /^At 14:01:0\d .* declared db1 failed\. db1 did not report within \d(?:\.\d)?s that it was alive\.$/,
    );
    expect(next[0]).toBe(
      'ping 127.0.0.6. If the ping gets no answer, check the power and network of that host',
    );
  });

  it('detects a member that still sends but receives nothing', () => {
    const { at } = having(({ world, at }) => {
      world.partition(blockInbound([at('db1').address]));
      world.run(60_000);
    });
    const { verdict, sentences, next } = at('web1').why('db1');
    expect(verdict).toContain('its packets arrive, but the agent does not answer');
    expect(sentences.at(-1)).toMatch(/^Its packets were still reaching this node at 14:01:\d\d\.$/);
    expect(next[0]).toMatch(/^On 127\.0\.0\.6: allow inbound UDP and TCP on port 7946/);
    // db1 suspects the members that it happens to probe, and each of them refutes the suspicion.
    const suspected = NAMES.filter((name) => name !== 'db1')
      .map((name) => words(at('web1').why(name)))
      .filter((text) => text.includes('db1 got no answer from'));
    expect(suspected.length).toBeGreaterThanOrEqual(3);
    for (const text of suspected)
      expect(text).toContain('db1 has since failed, so the problem was on that member.');
  });

  it('finds the site that several failed members share, and suspects itself when on the other side', () => {
    const { at } = having(
      ({ world, at }) => {
        world.partition(separate([at('db1').address, at('db2').address]));
        world.run(60_000);
      },
      (name) => ({ role: 'any', dc: name.startsWith('db') ? 'fra' : 'ber' }),
    );
    const seen = at('web1').why('db1');
    expect(seen.verdict).toContain('other members failed at the same time, so look for a common cause');
    expect(seen.sentences).toEqual(
      expect.arrayContaining([
        'db2 failed within 30 seconds of db1.',
        'Only these members have the tag dc=fra.',
      ]),
    );
    expect(at('db2').why('web1').verdict).toContain('so this node may itself be partitioned');
    expect(at('db2').why('db2').verdict).toBe(
      'db2 is this node and is alive, but it reaches only 1 of 6 other members.',
    );
  });

  it('points a member whose packets reach no peer to its own network', () => {
    const { at } = having(({ world, at }) => {
      world.partition(blockOutbound([at('db1').address]));
      world.run(60_000);
    });
    expect(at('web1').why('db1').verdict).toContain('nothing on its host answers');
    const own = at('db1').why('db1');
    expect(own.verdict).toMatch(/but it reaches only \d of 6 other members/);
    expect(own.next.join('\n')).toContain('allows UDP and TCP on the gossip port');
  });
});

describe('why a member is alive', () => {
  it('says when it was down and where to find the cause; the member itself knows that it was not running', () => {
    const { at } = having(({ world, at }) => {
      world.pause(at('db1').address);
      world.run(25_000);
      world.resume(at('db1').address);
      world.run(10_000);
    });
    const { verdict, sentences, next } = at('web1').why('db1');
    expect(verdict).toBe('db1 has been alive since 14:01:25.');
    // Who calls it failed first, and when exactly, is the protocol's business.
    expect(sentences).toEqual([
      expect.stringMatching(
        /^db1 was marked failed from 14:01:0\d to 14:01:25, for 1\ds: (?:no response for \S+ after it was first suspected, .*|reported by web\d)\.$/,
      ),
    ]);
    expect(next).toEqual([
      'To see whether db1 was restarted, paused or partitioned: on 127.0.0.6, reeve why db1',
    ]);
    expect(at('db1').why('db1')).toMatchObject({
      verdict: 'db1 is this node and is alive, but its process stalled.',
      sentences: ['This agent stalled for 25s and resumed at 14:01:25.', expect.any(String)],
    });
  });

  it('names a busy host that others have trouble with', () => {
    const { at } = having(({ world, at }) => {
      for (let i = 0; i < 12; i += 1) {
        world.pause(at('db1').address);
        world.run(1_900);
        world.resume(at('db1').address);
        world.run(100);
      }
    });
    expect(words(at('web1').why('db1'))).toMatch(
      /db1 proved to be alive each time\.\nSeveral members had trouble/,
    );
  });

  it('reports an unresolved suspicion', () => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db1').address, { powerLoss: true });
      world.run(3_000);
    });
    expect(at('web1').why('db1').verdict).toMatch(/^db1 is alive, but has been suspected since 14:01:0\d/);
  });

  it('reports no problems for a healthy member', () => {
    const { at } = having(() => {});
    expect(at('web1').why('db1')).toEqual({
      verdict: 'db1 has been alive since 14:00:00.',
      sentences: ['The history shows no problems with db1.'],
      next: ['To see what db1 itself has recorded: on 127.0.0.6, reeve why db1'],
    });
  });

  it('says that this very agent was restarted, how its last run ended, and where to see why', () => {
    const { at } = having(() => {});
    const { journal } = at('db1').recorder;
    journal.add({ type: 'start', text: 'the previous run ended unexpectedly after 13:59:59' });
    const { sentences, next } = at('db1').why('db1');
    expect(sentences).toEqual([
      'This agent was started at 14:01:00 (2 starts within the last hour). The previous run ended unexpectedly after 13:59:59.',
    ]);
    expect(next[0]).toMatch(/^To see why the agent exited: journalctl/);
    journal.add({ type: 'stop' });
    journal.add({ type: 'start', text: 'the previous run stopped gracefully at 14:01:00' });
    expect(at('db1').why('db1').next).toEqual([]);
  });

  it('says who is out of service, since when, and how it comes back', () => {
    const { at } = having(({ world, at }) => {
      const tell = (name: string, tags: Record<string, string>) =>
        at(name).run((now, id) => at(name).serf.setTags(now, id, new Map(Object.entries(tags))));
      tell('db1', { maint: 'new disk (anna)' });
      tell('db2', { health: 'failing' });
      tell('web2', { health: 'warning' });
      world.run(10_000);
    });
    expect(at('web1').why('db1')).toEqual({
      verdict: 'db1 is alive, but out of service: it is in maintenance mode.',
      sentences: [expect.stringMatching(/^In maintenance since 14:01:0\d: new disk \(anna\)\.$/)],
      next: ['To return db1 to service: on 127.0.0.6, run reeve maint off'],
    });
    at('db1').recorder.maint('begins, by anna: new disk', 'anna');
    expect(at('db1').why('db1')).toMatchObject({
      sentences: ['In maintenance since 14:01:10: new disk (anna).'],
      next: ['To return db1 to service: run reeve maint off'],
    });
    const { verdict, next } = at('web1').why('db2');
    expect(verdict).toBe('db2 is alive, but out of service: its checks are failing.');
    expect(next).toEqual(['To see the check and its output: on 127.0.0.7, run reeve checks']);
    expect(words(at('web1').why('web2'))).toMatch(
      /^web2 has been alive since .*\nThe checks of web2 have reported a warning since/,
    );
  });

  it('names the failing checks of a member in maintenance, which would keep it out of service', () => {
    const { at } = having(({ world, at }) => {
      const tags = new Map(Object.entries({ maint: 'deploy', health: 'failing' }));
      at('db1').run((now, id) => at('db1').serf.setTags(now, id, tags));
      world.run(10_000);
    });
    expect(at('web1').why('db1')).toMatchObject({
      sentences: [
        expect.stringMatching(/^In maintenance/),
        expect.stringMatching(/^The checks of db1 have been failing/),
      ],
      next: [expect.stringContaining('reeve checks'), expect.stringContaining('reeve maint off')],
    });
  });

  it('names the second node of its name', () => {
    const { at } = having(({ world, at }) => {
      addHistoryNode(world, 'db1', 50).join(at('web2'));
      world.run(5_000);
    });
    const { verdict, next } = at('web1').why('db1');
    expect(verdict).toBe(
      'Two nodes are called db1: 127.0.0.6:7946, which is the member, and 127.0.0.50:7946.',
    );
    expect(next[0]).toMatch(/^Find out which host is the copy.*'node_name'/);
    // A host cannot know whether it has lost its name.
    expect(words(at('db1').why('db1'))).toMatch(/^Two nodes .* which is this agent,(?!.*keeps the name)/s);
    const over = at('web1').why('db1', [], undefined, 'refused');
    expect(over.verdict).toMatch(/^db1 has been alive since/);
    expect(over.sentences[0]).toMatch(
      /^At 14:01:0\d an agent on 127\.0\.0\.50 used the name db1 too\. That agent does not use the name at the moment\.$/,
    );
    expect(over.next.join()).not.toContain('the copy');
    // The copy's port is closed between its restarts, and the member's own warning has the advice.
    const reported = at('web1').why('db1', [], undefined, 'refused', true);
    expect([reported.verdict, reported.next.join().includes('the copy')]).toEqual([verdict, false]);
  });
});

describe('why a member is gone', () => {
  it('distinguishes a graceful leave from a failure that was later marked as a leave', () => {
    const { at } = having(({ world, at }) => {
      at('db1').run((now, id) => at('db1').serf.leave(now, id));
      world.kill(at('db2').address);
      world.run(30_000);
      at('web1').run((now, id) => at('web1').serf.forceLeave(now, id, 'db2', false));
      world.run(5_000);
    });
    expect(at('web2').why('db1').verdict).toBe('db1 left the cluster gracefully at 14:01:00 (35s ago).');
    const forced = at('web2').why('db2');
    expect(forced.verdict).toBe(
      'db2 was marked as left at 14:01:30 (5s ago): an operator ran reeve force-leave.',
    );
    expect(forced.sentences[0]).toMatch(/^Earlier, db2 failed at 14:01:0\d: /);
  });

  it('points out a restarted agent that has not rejoined', () => {
    const { at } = having(({ world, at }) => {
      at('db1').run((now, id) => at('db1').serf.leave(now, id));
      world.run(30_000);
    });
    expect(words(at('web1').why('db1'))).toContain('Nothing is wrong.');
    const parted = words(at('web1').why('db1', [], 'accepts'));
    expect(parted).toContain(
      'A process is listening on the port of db1 again, but that process is not a member.\nOn 127.0.0.6: reeve health',
    );
    expect(parted).not.toContain('Nothing is wrong');
  });

  it('blames no force-leave where a node was cut off while another one left', () => {
    const { at } = having(({ world, at }) => {
      world.partition(separate(['web1', 'web2', 'web3'].map((name) => at(name).address)));
      world.run(100);
      at('db1').run((now, id) => at('db1').serf.leave(now, id));
      world.run(2_500);
      world.heal();
      world.run(60_000);
    });
    const { verdict, sentences } = at('web1').why('db1');
    expect(verdict).toMatch(
      /^db1 has left\. Other members reported the departure to this node at 14:01:\d\d/,
    );
    expect(sentences[0]).toMatch(/^Earlier, db1 failed at 14:01:\d\d: it announced that it was stopping\.$/);
  });

  it.each([
    ['after', 30_000],
    ['before', 0],
  ])('reports a host that returned under a new name %s its failure', (_when, awayMs) => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db2').address);
      world.run(awayMs);
      addHistoryNode(world, 'db9', NAMES.length).join(at('web1'));
      world.run(30_000);
    });
    expect(at('web1').why('db2').verdict).toMatch(
      /^db2 is no longer a member: it was removed .* because db9 now uses its address\.$/,
    );
    expect(at('web1').recorder.journal.entries({ types: ['speaks'] })).toEqual([]);
  });

  it('reports a pruned member, and suggests a name for a misspelling', () => {
    const { at } = having(({ world, at }) => {
      world.kill(at('db2').address);
      world.run(30_000);
      at('web1').run((now, id) => at('web1').serf.forceLeave(now, id, 'db2', true));
      world.run(5_000);
    });
    expect(at('web1').why('db2').verdict).toBe(
      'db2 is no longer a member: it was removed from the member list at 14:01:30, by force-leave with -prune.',
    );
    expect(at('web1').why('bd1').sentences).toEqual(['Did you mean db1?']);
  });
});

it('identifies the member that raised false suspicions, and counts them', () => {
  let now = Date.parse('2026-12-22T14:00:00Z');
  const journal = new Journal({ entries: 100, ageMs: 1e9 }, undefined, () => new Date(now));
  const members = ['a', 'b', 'c', 'd', 'self'].map((name) => {
    return { name, status: 'alive', address: '10.0.0.1:7946', tags: new Map() } as const;
  });
  const told = (): string => {
    const facts = { node: 'a', self: 'self', now: new Date(now), members, history: journal, problems: [] };
    return explain(facts).sentences.join('\n');
  };
  const doubt = (node: string): void => {
    now += 10_000;
    journal.add({ type: 'suspect', node, by: 'a' });
    journal.add({ type: 'refute', node });
  };
  doubt('b');
  doubt('c');
  expect(told()).toContain('a got no answer from b and c, which both proved to be alive.');
  doubt('d');
  expect(told()).toContain('from b, c and d, which all proved to be alive.');
});

it('first reports that this node receives no traffic, whichever member is asked about', () => {
  const { at } = having(() => {});
  const { verdict, sentences, next } = at('web1').why('db1', [
    'this node has received no gossip since 14:00',
  ]);
  expect(verdict).toBe('This node has received no gossip since 14:00.');
  expect(sentences[0]).toBe('Last known state: db1 has been alive since 14:00:00.');
  expect(next[0]).toMatch(/^Fix the network of this host first/);
});
