import { type PortCheck, USAGE_MESSAGES } from '../../../api/serving.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import type { ProbeServer } from '../../../feature-api/pools.ts';
import type { Send } from '../../../system/platform/ask.ts';
import { type AnswerParts, poolAnswers } from './answers.ts';
import { Judge } from './judge.ts';
import { SERVING_MESSAGES } from './messages.ts';
import { OwnServing, type OwnServingParts } from './own-serving.ts';
import { PoolSurvey } from './pool-survey.ts';
import { usageSentences, withUsage } from './usage.ts';
import { UsedBy } from './used-by.ts';

/** The callers stop waiting earlier. */
const REQUEST_TIMEOUT_MS = 5_000;

export interface ServingSources
  extends Pick<AnswerParts, 'pools' | 'declares'>,
    Pick<OwnServingParts, 'balancers'> {
  readonly checks: OwnServingParts['checks'] & {
    portChecks(): readonly PortCheck[];
    readonly probeServer: ProbeServer;
  };
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

/** Judges the servers of this host's balancers, and asks the balancers that list this host. */
export function servingParts(
  host: FeatureHost,
  { pools, declares, checks, balancers, signal }: ServingSources,
) {
  const { clock, cluster, stores, nodeName: self } = host;
  const requests = host.topics.requests(SERVING_MESSAGES, 'ERR_JOB_MESSAGE');
  const send: Send<typeof SERVING_MESSAGES> = (member, topic, message, until) =>
    requests.ask(member, topic, message, { timeoutMs: REQUEST_TIMEOUT_MS, signal: until });
  const members = () => cluster.members();
  const judge = new Judge({ clock, signal, probeServer: (...probe) => checks.probeServer(...probe) }, stores);
  const own = new OwnServing({
    clock,
    self,
    send,
    members,
    balancers,
    checks,
    expectedBack: () => cluster.expectedBack(),
    portChecks: () => checks.portChecks(),
    usedBy: new UsedBy(stores),
  });
  requests.serve('drain-serving', async (from, question) => {
    const answers = await poolAnswers({ clock, judge, pools, members, declares }, from, question);
    return answers === undefined ? {} : { pools: answers };
  });
  host.topics.requests(USAGE_MESSAGES).serve('drain-usage', async () => {
    const answers = await own.ask();
    const isUnusable = withUsage({ result: 'none' }, answers).result === 'failing';
    return { sentences: usageSentences(answers, self), isUnusable };
  });
  return {
    own,
    judge,
    survey: new PoolSurvey({ clock, judge, pools, members }),
  };
}
