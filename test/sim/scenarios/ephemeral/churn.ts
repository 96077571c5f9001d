import type { Millis } from '../../../../src/base/machine.ts';
import { EPHEMERAL_TAG } from '../../../../src/events/ephemeral.ts';
import { healthOf } from '../../../../src/features/health/health.ts';
import { Serf } from '../../../../src/serf/serf.ts';
import { PROFILES, type ProfileName } from '../../../../src/swim/config.ts';
import { recording, serfConfig } from '../../../support/machines/serf-node.ts';
import type { Host } from '../../agents/host.ts';
import { Stage } from '../../agents/stage.ts';
import { pass, startAgents } from '../../agents/trial.ts';

export interface Churn {
  readonly permanent: number;
  readonly ephemeral: number;
  readonly replacements: number;
  readonly everyMs: Millis;
  readonly profile?: ProfileName;
}

const LEAVE_MS: Millis = 10_000;
const SETTLE_MS: Millis = 600_000;
const TARGET = '/etc/servers';

/**
 * Replaces ephemeral hosts one by one, every second one without a leave. The first permanent member is a whole agent with
 * a state directory and a renderer; the others run only the protocol. Yields that agent's state after each replacement,
 * and once more when the cluster has settled.
 */
export async function* churn({ permanent, ephemeral, replacements, everyMs, profile = 'lan' }: Churn) {
  const stage = new Stage(1, { hosts: 1 });
  const { world } = stage;
  const host = stage.host('n1');
  host.keepsSnapshot = true;
  Object.assign(host.config, { profile, renderers: { list: { template: '/list.liquid', target: TARGET } } });
  await startAgents(stage, []);
  let number = 1;
  const start = () => startMember(host, ++number, profile, number > permanent);
  const fixed = Array.from({ length: permanent - 1 }, start);
  const fleet = Array.from({ length: ephemeral }, start);
  const { features, problems } = host.agent!;
  const { cluster } = features.host;
  let pings = 0;
  const sample = (periodMs: Millis) => {
    if (stage.violation !== undefined) throw new Error(stage.violation.text);
    const before = pings;
    pings = fixed[0]!.serf.counters.get('seek:pings') ?? 0;
    const lists = [cluster.members(), ...[...fixed, ...fleet].map(({ serf }) => serf.members())];
    const network = { problems: () => new Map() };
    return {
      members: Math.max(...lists.map(({ length }) => length)),
      absent: lists.flat().filter(({ status }) => status !== 'alive').length,
      expectedBack: cluster.expectedBack().length,
      rendered: host.files.get(TARGET)!.match(/^n\d+ /gm)!.length,
      problems: healthOf({ ...features.host, network, featureProblems: problems }).problems.length,
      stateBytes: [...host.machine.disk.files.values()].reduce((sum, { length }) => sum + length, 0),
      pingsPerSecond: Math.round((1_000 * (pings - before)) / periodMs),
    };
  };
  await pass(stage, everyMs);
  for (let round = 0; round < replacements; round += 1) {
    const oldest = fleet.shift()!;
    if (round % 2 === 0) world.command(oldest.address, (now) => oldest.serf.leave(now, 2));
    await pass(stage, LEAVE_MS);
    world.kill(oldest.address);
    fleet.push(start());
    await pass(stage, everyMs - LEAVE_MS);
    yield sample(everyMs);
  }
  await pass(stage, SETTLE_MS);
  yield sample(SETTLE_MS);
}

function startMember(anchor: Host, number: number, profile: ProfileName, isEphemeral: boolean) {
  const { world } = anchor.stage;
  const address = { ip: `10.0.${number >> 8}.${number & 255}`, port: 7946 };
  const config = serfConfig(`n${number}`, address, {
    tags: isEphemeral ? { [EPHEMERAL_TAG]: '1' } : {},
    swim: PROFILES[profile],
    peerStore: { initial: [], awaited: [], willReturn: true, isDetached: false, met() {}, save() {} },
  });
  const serf = world.add(
    address,
    (network, random) =>
      new Serf({ config, random, effects: { ...recording(network).effects, publish() {} } }),
  );
  const targets = [{ address: anchor.machine.address, label: anchor.name }];
  world.command(address, (now) => serf.join(now, 1, targets, { ignoreOld: true }));
  return { serf, address };
}
