import { SET_ASIDE_STEP } from '../../api/handlers.ts';
import type { HealthProblem } from '../../api/health.ts';
import * as s from '../../api/schema.ts';
import { shuffle } from '../../base/random.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { codeOf } from '../../system/errors.ts';

const TOPICS = {
  'dial-back': { request: s.object({}), reply: s.object({ isBlocked: s.flag }) },
  dial: { request: s.object({}), reply: s.object({}) },
};

const MAX_DIALERS = 3;
/** Long enough for two lost SYNs. */
const MAX_DIAL_MS = 4_000;

const JOIN_FAILED: HealthProblem = {
  what: 'alone',
  severity: 'warning',
  text: "'reeve join' has failed on this host, so it is not a member of the cluster",
  next: "repeat 'reeve join'; to start a new cluster instead, run 'reeve init'",
};

function aloneProblems({ hasFailedJoin, formerName, hasLostPeers }: SavedJoinHistory): HealthProblem[] {
  if (hasFailedJoin) return [JOIN_FAILED];
  if (formerName === undefined && hasLostPeers) {
    const text = 'this node is alone: it is set up for a cluster, but its saved peers are missing';
    const next = "run 'reeve join ADDRESS' with a member's address; to stay alone, run 'reeve init'";
    return [{ what: 'alone', severity: 'warning', text, next }];
  }
  if (formerName === undefined) return [];
  const text = `this node is alone: its state directory belonged to ${formerName}, so it has set the saved peers aside; renderers, state handlers and DNS wait`;
  const next = `${SET_ASIDE_STEP}; give a container a fixed --hostname or REEVE_JOIN_TOKEN`;
  return [{ what: 'alone', severity: 'warning', text, next }];
}

/** What an agent without peers remembers across restarts. */
interface SavedJoinHistory {
  readonly hasFailedJoin: boolean;
  readonly formerName: string | undefined;
  readonly hasLostPeers: boolean;
  joinFailed(): void;
  acceptJoins(): void;
}

/** The agent's part of `init`, `token` and `join TOKEN`. `state` is undefined without a state directory. */
export function tokenJoinFeature(
  { cluster, random, topics }: FeatureHost,
  state: SavedJoinHistory | undefined,
) {
  const requests = topics.requests(TOPICS);
  requests.serve('dial', () => ({}));
  requests.serve('dial-back', async (from) => {
    if (!cluster.members().some(({ name, status }) => name === from && status === 'alive'))
      throw new Error(`'${from}' is not a live member yet`);
    const code = await requests
      .ask(from, 'dial', {}, { timeoutMs: MAX_DIAL_MS })
      .then(() => undefined, codeOf);
    return { isBlocked: code === 'ERR_DIRECT_UNREACHABLE' };
  });

  /** A stateful firewall admits the members' pings as replies, so only a new connection shows whether the port is open. */
  const dialBack = async (): Promise<{ isBlocked: boolean }> => {
    const self = cluster.localMember().name;
    const peers = cluster
      .members()
      .filter(({ name, status, agent }) => name !== self && status === 'alive' && agent !== undefined);
    shuffle(peers, random);
    let hasFailed = false;
    const attempts = peers.slice(0, MAX_DIALERS).map(async ({ name }) => {
      const reply = await requests.ask(name, 'dial-back', {}, { timeoutMs: 2 * MAX_DIAL_MS });
      if (!reply.isBlocked) return reply;
      hasFailed = true;
      throw new Error(`'${name}' cannot connect`);
    });
    // A member that cannot try, such as a Serf agent, proves nothing.
    return Promise.any(attempts).catch(() => ({ isBlocked: hasFailed }));
  };

  return {
    operations: {
      'dial-back': dialBack,
      'join-failed': () => {
        state?.joinFailed();
        return {};
      },
      'accept-joins': () => {
        state?.acceptJoins();
        return {};
      },
    },
    problems: () => (state === undefined ? [] : aloneProblems(state)),
  } satisfies Feature;
}
