import { moduleText } from '../../api/handlers.ts';
import { HEALTH_TAG, MAINT_TAG } from '../../api/service.ts';
import { SERVICES_TAG } from '../../api/services.ts';
import { span } from '../../base/format.ts';
import { plural } from '../../base/text.ts';
import { clock } from '../../system/local-time.ts';
import type { Fact } from './journal.ts';
import { healthPhrase } from './service-changes.ts';

/** The maximum number of services that are named in the text of one entry. */
const MAX_NAMED_SERVICES = 5;

/** Describes a history entry as a phrase that is printed after the name of the member, event or handler. */
export function describeEntry(fact: Fact, self: string): string | undefined {
  const found = fact.unobserved === true ? ' (found when this agent started)' : '';
  switch (fact.type) {
    case 'join':
      return `at ${fact.address}${found}`;
    case 'leave':
      if (fact.proof === 'told') return 'left, as reported by other members';
      return fact.proof === 'force-leave' ? 'marked as left by force-leave' : 'left gracefully';
    case 'failed':
      return describeDeath(fact, self);
    case 'update':
      return describeUpdate(fact) + found;
    case 'suspect':
    case 'confirm':
      return describeSuspicion(fact, self);
    case 'refute':
      return 'refuted the suspicion';
    case 'accused':
      return `${fact.by} suspected this node, which refuted the suspicion`;
    case 'speaks':
      return 'is marked as failed, but its packets still reach this node';
    case 'stalled':
      return `this agent stalled for ${span(fact.tookMs ?? 0)}: the host was overloaded or paused`;
    case 'event':
      return fact.size === 0 ? 'no payload' : `${fact.size} bytes`;
    case 'query':
      return `asked by ${fact.by}`;
    case 'setting':
      return `${fact.deleted === true ? 'deleted' : 'set'} by ${fact.by}`;
    case 'handler':
    case 'renderer':
      return describeRun(fact) + moduleText(fact);
    default:
      return fact.text;
  }
}

/** Describes a departure that this node did not observe. */
export function describeMissed({ type, since }: Fact, now: Date): string {
  if (type === 'reap') return 'after other members had removed it';
  const when = since === undefined ? undefined : clock(since, now);
  if (type === 'leave') return `left${when === undefined ? '' : ` at ${when}`}, as reported by other members`;
  return when === undefined
    ? 'it has not returned since this agent started'
    : `other members saw it fail at ${when}`;
}

function describeDeath({ node, proof, by, confirmations = 0, tookMs }: Fact, self: string): string {
  switch (proof) {
    case 'process-gone':
      return by === self
        ? 'its host is up, but its agent process is gone'
        : `${by} found that the agent process is gone`;
    case 'silent':
      return `reported by ${by}, and the member does not answer this node`;
    case 'timeout': {
      const others = confirmations === 0 ? '' : `, confirmed by ${plural(confirmations, 'other')}`;
      return `no response for ${span(tookMs ?? 0)} after it was first suspected${others}`;
    }
    default:
      return by === node ? 'it announced that it was stopping' : `reported by ${by}`;
  }
}

function describeUpdate({ changed = [], address, tags = {}, services, unobserved }: Fact): string {
  const ofServices = unobserved === true ? 'services or their health changed' : describeServices(services);
  const descriptions: Readonly<Record<string, string>> = {
    [MAINT_TAG]: tags[MAINT_TAG] ? `in maintenance: ${tags[MAINT_TAG]}` : 'out of maintenance',
    [HEALTH_TAG]: tags[HEALTH_TAG] ? `its checks: ${tags[HEALTH_TAG]}` : 'checks removed',
    [SERVICES_TAG]: tags[SERVICES_TAG] ? ofServices : 'all services removed',
  };
  const rest = changed.filter((tag) => !Object.hasOwn(descriptions, tag));
  const what = [
    ...changed.flatMap((tag) => (Object.hasOwn(descriptions, tag) ? [descriptions[tag] ?? ''] : [])),
    ...(rest.length === 0 ? [] : [`${rest.length === 1 ? 'tag' : 'tags'} ${rest.join(', ')}`]),
    ...(address === undefined ? [] : [`address ${address}`]),
  ];
  return what.length === 0 ? 'versions' : what.join('; ');
}

function describeServices(services: Fact['services']): string {
  if (services === undefined) return 'service definitions changed';
  const phrases = Object.entries(services).map(([id, health]) => `service ${id} ${healthPhrase(health)}`);
  if (phrases.length === 0) return 'service health changed';
  const more = phrases.length - MAX_NAMED_SERVICES;
  return [...phrases.slice(0, MAX_NAMED_SERVICES), ...(more > 0 ? [`and ${more} more`] : [])].join(', ');
}

function describeSuspicion({ type, by, asked, tcp }: Fact, self: string): string {
  if (by !== self) return type === 'suspect' ? `${by} gets no answer` : `${by} gets no answer either`;
  if (asked === undefined) return 'another member lists this member as suspected or failed';
  const others = asked === 0 ? '' : `, directly or through ${plural(asked, 'other member')}`;
  return `does not answer${others}${tcp === 'refused' ? '; its host refuses connections' : ''}`;
}

function describeRun({ ok, exit, duration_ms: ms, event }: Fact): string {
  const how = ok === true ? 'ok' : `failed${exit === undefined ? '' : ` (${exit})`}`;
  return `${how} on ${event}${ms === undefined ? '' : `, ${span(ms)}`}`;
}
