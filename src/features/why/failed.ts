import type { Explanation, HistoryEntry } from '../../api/history.ts';
import { listed, span } from '../../base/format.ts';
import { plural, shellWord } from '../../base/text.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import { clock } from '../../system/local-time.ts';
import { askThere, hostOf, type KnownMember, timeOf, WHY_ENDED, type WhyContext } from './facts.ts';
import { failedWith, sharedTrait } from './shared.ts';

/** The most likely cause of a member's failure. */
type Cause = 'process' | 'unresponsive' | 'one-way' | 'this-side' | 'together' | 'host' | 'unknown';

const VERDICTS = {
  process: 'its host is up, but the agent is not running',
  unresponsive: 'its port accepts connections, but the agent does not answer',
  'one-way': 'its packets arrive, but the agent does not answer',
  'this-side': 'most other members failed too, so this node may itself be partitioned',
  together: 'other members failed at the same time, so look for a common cause',
  host: 'nothing on its host answers',
  unknown: 'no member can reach it',
} as const satisfies Record<Cause, string>;

/**
 * A suspicion counts as related to a failure if the suspicion was raised within this time before the failure. This
 * window is used only if the failure's history entry does not record when the suspicions began.
 */
const SUSPICION_WINDOW_MS = 60_000;
/** If this many other members failed at the same time, a common cause is likely. */
const MANY = 2;

export function explainFailed(facts: WhyContext, member: KnownMember): Explanation {
  const { node, now, history, members } = facts;
  const entry = history.statusOf(node);
  if (entry?.type !== 'failed') {
    return {
      verdict: `${node} has failed.`,
      sentences: ['The failure is older than the history on this node.'],
      next: nextSteps('host', facts, member),
    };
  }
  const successor = members.find(({ status, address }) => status === 'alive' && address === member.address);
  if (successor !== undefined) {
    return {
      verdict: `${node} failed at ${clock(entry.at, now)}: ${successor.name} now uses its address.`,
      sentences: [`The host was renamed, or another host has taken the address ${member.address}.`],
      next: [`If ${node} is gone permanently: reeve force-leave ${shellWord(node)}`],
    };
  }
  const others = failedWith(facts);
  const trait = sharedTrait([member, ...others], members);
  const cause = causeOf(facts, entry, others, trait);
  const ago = span(now.getTime() - timeOf(entry));
  return {
    verdict: `${node} failed at ${clock(entry.at, now)} (${ago} ago): ${VERDICTS[cause]}.`,
    sentences: [
      ...describeSuspicions(facts, entry),
      describeDeclaration(facts, entry),
      ...describeTrafficAfterDeath(facts, entry),
      ...answering(facts, entry),
      ...(others.length === 0
        ? []
        : [`${listed(others.map(({ name }) => name))} failed within 30 seconds of ${node}.`]),
      ...(trait === undefined ? [] : [trait]),
    ],
    next: nextSteps(cause, facts, member),
  };
}

function causeOf(
  facts: WhyContext,
  entry: HistoryEntry,
  others: readonly KnownMember[],
  trait: string | undefined,
): Cause {
  // The port was probed just now, so the result of that probe takes precedence over earlier observations.
  if (facts.port === 'refused') return 'process';
  if (describeTrafficAfterDeath(facts, entry).length > 0) return 'one-way';
  if (facts.port === 'accepts') return 'unresponsive';
  if (facts.port !== 'silent' && wasRefused(facts, entry)) return 'process';
  const alive = facts.members.filter(({ name, status }) => status === 'alive' && name !== facts.self);
  if (others.length >= MANY && others.length >= alive.length) return 'this-side';
  if (others.length >= MANY || trait !== undefined) return 'together';
  // Blame the host only if a TCP probe got no answer. If this node learned of the failure through gossip, it cannot
  // tell whether the host is up.
  const isSilent =
    facts.port === 'silent' || suspicionsBefore(facts, entry).some(({ tcp }) => tcp === 'silent');
  return isSilent ? 'host' : 'unknown';
}

/** True if the host refused connections to the agent's port at the time of the failure. */
function wasRefused(facts: WhyContext, entry: HistoryEntry): boolean {
  return isProcessGone(facts, entry) || suspicionsBefore(facts, entry).some(({ tcp }) => tcp === 'refused');
}

/** Reports that the port refuses connections now. Reports nothing if the history already shows the refusal. */
function answering(facts: WhyContext, entry: HistoryEntry): readonly string[] {
  return facts.port === 'refused' && !wasRefused(facts, entry)
    ? ["Its host now refuses connections to the agent's port: nothing is listening there."]
    : [];
}

/**
 * True if the failed member's agent process had exited. The exit is inferred if the member was declared failed without
 * being suspected first. reeve skips suspicion only when the host refuses connections to the agent's port.
 */
function isProcessGone(facts: WhyContext, entry: HistoryEntry): boolean {
  if (entry.proof === 'process-gone') return true;
  // The port does not refuse connections now, so this node may simply have missed the suspicion.
  if (facts.port === 'silent' || facts.port === 'accepts') return false;
  return entry.proof === 'told' && entry.tookMs === undefined && suspicionsBefore(facts, entry).length === 0;
}

function suspicionsBefore({ memberHistory }: WhyContext, entry: HistoryEntry): readonly HistoryEntry[] {
  const from = timeOf(entry) - (entry.tookMs ?? SUSPICION_WINDOW_MS) - 1_000;
  const isSuspicion = (candidate: HistoryEntry): boolean =>
    candidate.type === 'suspect' || candidate.type === 'confirm';
  const found = memberHistory.filter(
    (candidate) => isSuspicion(candidate) && candidate.id < entry.id && timeOf(candidate) >= from,
  );
  // Keep only the last suspicion and its confirmations; the member refuted the earlier suspicions.
  return found.slice(
    Math.max(
      0,
      found.findLastIndex(({ type }) => type === 'suspect'),
    ),
  );
}

/** Describes, in chronological order, which members got no answer and what was tried. */
function describeSuspicions(facts: WhyContext, entry: HistoryEntry): readonly string[] {
  const { node, self, now } = facts;
  const found = suspicionsBefore(facts, entry);
  const own = found.find(({ by, asked }) => by === self && asked !== undefined);
  const others = found.filter(({ by }) => by !== undefined && by !== self);
  const names = listed([...new Set(others.flatMap(({ by }) => by ?? []))]);
  const isOwnFirst = own !== undefined && own === found[0];
  const [first] = others;
  const description =
    first === undefined
      ? []
      : [
          isOwnFirst
            ? `${names} got no answer either.`
            : `At ${clock(first.at, now)} ${names} got no answer from ${node}.`,
        ];
  const seen = own === undefined ? [] : [`At ${clock(own.at, now)} ${describeOwnSuspicion(node, own)}`];
  return isOwnFirst ? [...seen, ...description] : [...description, ...seen];
}

function describeOwnSuspicion(node: string, { asked = 0, tcp, unsent }: HistoryEntry): string {
  if (unsent === true) return `this host could not send ${node} a ping.`;
  const others = asked === 0 ? '' : `, or indirect pings through ${plural(asked, 'other member')}`;
  const port = {
    refused: ' Its host refused a TCP connection, so the host is up but no agent is listening.',
    silent: ' A TCP connection got no answer either.',
  };
  return `${node} did not answer a ping from this node${others}.${tcp === undefined ? '' : port[tcp]}`;
}

/** Describes how the member was declared failed, and how much time the member was given to refute the suspicion. */
function describeDeclaration(facts: WhyContext, entry: HistoryEntry): string {
  const { node, self, now } = facts;
  const { proof, by = '', tookMs, confirmations = 0 } = entry;
  const at = clock(entry.at, now);
  const who = by === self ? 'this node' : by;
  if (by === node) return `At ${at} ${node} announced that it was stopping.`;
  if (isProcessGone(facts, entry)) {
    const others = confirmations === 0 ? '' : `, and ${confirmations} indirect pings failed`;
    return proof === 'process-gone'
      ? `At ${at} the host of ${node} refused connections to the agent's port${others}: nothing is listening there.`
      : `At ${at} ${who} declared ${node} failed immediately, without a suspicion period: the host of ${node} refuses connections to the agent's port.`;
  }
  if (proof === 'silent')
    return `At ${at} ${who} declared ${node} failed. This node then probed ${node} and got no answer.`;
  const time =
    tookMs === undefined ? '' : ` ${node} did not report within ${span(tookMs)} that it was alive.`;
  return `At ${at} ${who} declared ${node} failed.${time}`;
}

/** Reports packets received from the member after it was declared failed. */
function describeTrafficAfterDeath(
  { memberHistory, now }: WhyContext,
  entry: HistoryEntry,
): readonly string[] {
  const last = memberHistory.findLast(({ type, id }) => type === 'speaks' && id > entry.id);
  return last === undefined ? [] : [`Its packets were still reaching this node at ${clock(last.at, now)}.`];
}

/** Troubleshooting steps, starting with the most likely cause. */
function nextSteps(cause: Cause, { node }: WhyContext, { address, tags }: KnownMember): readonly string[] {
  if (isEphemeral({ tags }))
    return [
      `Nothing, if the host was terminated: ${node} is ephemeral, so it is not expected back and is removed automatically`,
    ];
  const host = hostOf(address);
  const port = address.slice(address.lastIndexOf(':') + 1);
  const back = `If ${node} does not rejoin once it is reachable, run reeve health there. If ${node} is gone permanently: reeve force-leave ${shellWord(node)}`;
  switch (cause) {
    case 'process':
      return [`Start the agent on ${host}: systemctl enable --now reeve`, WHY_ENDED, back];
    case 'unresponsive':
      return [
        askThere(address),
        'If that command gets no answer, the agent is hung: systemctl restart reeve',
        `If reeve health reports no problem, a firewall is dropping UDP to port ${port}`,
        back,
      ];
    case 'one-way':
      return [
        `On ${host}: allow inbound UDP and TCP on port ${port}. The agent on that host is running and sending packets, so check the firewall rules and the routes to ${host}`,
        `Run reeve members on ${host} to see which members ${node} can reach`,
        back,
      ];
    case 'this-side':
      return [
        `Compare with the other side of the partition: run reeve members on ${host}. If most members are alive there, check the network of this host and its site`,
        back,
      ];
    case 'together':
      return [
        'Check what the failed members have in common: the link to their site, a switch, a rack or a hypervisor',
        `ping ${host} from this host, and from another host near ${host}`,
        back,
      ];
    case 'host':
    case 'unknown':
      return [
        `ping ${host}. If the ping gets no answer, check the power and network of that host`,
        `If the ping gets an answer: on ${host}, run systemctl status reeve, and check for a firewall that drops port ${port} (UDP and TCP)`,
        back,
      ];
  }
}
