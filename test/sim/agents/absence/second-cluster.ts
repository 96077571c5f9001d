import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { forceLeave } from '../balancer/fleet.ts';
import { addressesOf, cutFor } from '../faults.ts';
import { Host } from '../host.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import { pass, passUntil } from '../trial.ts';

/** The addresses of these hosts begin at 10.0.2.1. */
const FIRST_NUMBER = 513;
const FOR_GOOD = Number.POSITIVE_INFINITY;
/** Long enough for several state syncs, in case gossip misses a member. */
const MAX_SPREAD_MS: Millis = 180_000;
const SAVE_MS: Millis = 1_000;
const WATCH_MS: Millis = 8_000;

type Answer = 'alive' | 'failed' | 'stopped' | 'gone';

const ENDINGS: readonly (readonly [Answer, (host: Host) => void])[] = [
  ['stopped', (host) => host.stop(FOR_GOOD)],
  ['failed', (host) => host.crash(FOR_GOOD)],
  ['failed', (host) => host.losePower(FOR_GOOD)],
];
const LEAVE = ['gone', (host: Host) => host.leave()] as const;

/**
 * Two hosts join the recovered cluster. One departs, and all members must agree on whether it is expected back,
 * including one that joins later. While the other host, the witness, is down, a second cluster takes the name and
 * address of the first. The witness must remember the answer, and must return to its own cluster without a merge.
 */
export async function moveHostAway(stage: Stage): Promise<void> {
  const { hosts, random } = stage;
  const witness = startHost(stage, 0, 'witness', hosts);
  const mover = startHost(stage, 1, 'db', hosts);
  await expectAnswer([...hosts, witness], mover, 'alive');
  for (const host of hosts) await expectAnswer([witness], host, 'alive');
  await pass(stage, SAVE_MS);

  const [answer, depart] = pick(random, [...ENDINGS, LEAVE]);
  const isWitnessed = random.below(2) === 0;
  stage.count(`${answer} host whose name and address pass to a second cluster`);
  if (!isWitnessed) await end(witness, pick(random, ENDINGS)[1]);
  await end(mover, depart);
  await expectAnswer(isWitnessed ? [...hosts, witness] : hosts, mover, answer);
  await pass(stage, SAVE_MS);
  if (isWitnessed) await end(witness, pick(random, ENDINGS)[1]);
  const latecomer = startHost(stage, 3, 'latecomer', hosts);
  const running = [...hosts, latecomer];
  await expectAnswer(running, latecomer, 'alive');
  await expectAnswer([latecomer], mover, answer);
  await expectAgreement(stage, running);
  if (answer !== 'gone') forceLeave(pick(random, running), mover.name, false);
  await expectAnswer(running, mover, 'gone');
  await end(latecomer, LEAVE[1]);

  const second = await startSecondCluster(stage, mover.name);
  // The witness may reach the second cluster before its own, and has only its state directory to find either.
  cutFor(stage, 1_000 + upTo(random, [0, WATCH_MS]), separate(addressesOf(hosts)));
  witness.anchors = [];
  witness.start();
  await passUntil(stage, () => witness.isAwake, MAX_SPREAD_MS);
  await expectAnswer([witness], mover, isWitnessed ? answer : 'failed', 0);
  stage.workloads.push({ check: () => checkSeparate(witness, second) });
  await pass(stage, WATCH_MS);
  await expectAnswer(hosts, witness, 'alive');
  await expectAnswer([witness], mover, 'gone');
  await expectAgreement(stage, [...hosts, witness]);
}

/** Waits until the hosts expect the same members back. */
export async function expectAgreement(stage: Stage, hosts: readonly Host[]): Promise<void> {
  const listOf = ({ agent }: Host): string =>
    String(agent?.running?.cluster.expectedBack().map(({ name }) => name));
  if (!(await passUntil(stage, () => new Set(hosts.map(listOf)).size === 1, MAX_SPREAD_MS)))
    stage.fail('same-roster', hosts.map((host) => `${host.name} expects [${listOf(host)}]`).join(', '));
}

async function startSecondCluster(stage: Stage, name: string): Promise<readonly Host[]> {
  // Its other member may also have a name from the first cluster, but at a different address.
  const founder = startHost(stage, 2, pick(stage.random, ['founder', 'n1']), []);
  const twin = startHost(stage, 1, name, [founder]);
  // The rule covers only saved peers. Members that kept running still gossip to the old address, as they do in Serf.
  const isSecond = separate(addressesOf([founder, twin]));
  const isPermanent = separate(addressesOf(stage.hosts));
  stage.world.partition((from, to) => isSecond(from, to) && isPermanent(from, to), 'second cluster');
  await expectAnswer([twin], founder, 'alive');
  return [founder, twin];
}

function checkSeparate(witness: Host, second: readonly Host[]): void {
  for (const host of second) {
    const member = witness.agent?.running?.cluster.directory.member(host.name);
    const isAdopted = member?.status === 'alive' && member.tags.get('cluster') === 'second';
    if (isAdopted || host.agent?.running?.cluster.directory.member(witness.name) !== undefined)
      witness.stage.fail('no-merge', `${witness.name} has merged with ${host.name} of the second cluster`);
  }
}

function startHost(stage: Stage, index: number, name: string, anchors: readonly Host[]): Host {
  const host = new Host(stage, FIRST_NUMBER + index, {
    name,
    seed: stage.random.below(2 ** 31),
    workloads: [],
  });
  host.config['tags'] = { cluster: anchors === stage.hosts ? 'first' : 'second' };
  host.keepsSnapshot = true;
  host.anchors = anchors;
  host.start();
  return host;
}

async function end(host: Host, how: (host: Host) => void): Promise<void> {
  how(host);
  if (!(await passUntil(host.stage, () => host.agent === undefined, MAX_SPREAD_MS)))
    host.stage.fail('membership', `${host.name} does not stop`);
}

function answerOf({ agent }: Host, name: string): string {
  const cluster = agent?.running?.cluster;
  if (cluster === undefined) return 'unknown';
  const expected = cluster.expectedBack().find((member) => member.name === name);
  if (expected !== undefined) return expected.status === 'left' ? 'stopped' : expected.status;
  const status = cluster.directory.member(name)?.status ?? 'left';
  if (status === 'failed') return 'failed but not expected back';
  return status === 'left' ? 'gone' : status;
}

async function expectAnswer(
  observers: readonly Host[],
  { stage, name }: Host,
  answer: Answer,
  withinMs = MAX_SPREAD_MS,
): Promise<void> {
  const dissenter = () => observers.find((host) => answerOf(host, name) !== answer);
  await passUntil(stage, () => dissenter() === undefined, withinMs);
  const host = dissenter();
  if (host !== undefined)
    stage.fail(
      'expected-back',
      `${host.name} considers ${name} ${answerOf(host, name)} instead of ${answer}`,
    );
}
