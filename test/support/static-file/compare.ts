import { expect } from 'vitest';
import type { BackendName } from './backends.ts';
import { CHECK_INTERVAL_MS } from './balancer.ts';
import { type Listener, type Method, servedBy } from './client.ts';
import { FAULTS, type FaultName, type Measure } from './faults.ts';
import { SETUPS, type SetupName } from './setups.ts';
import { Site } from './site.ts';

const REQUEST_INTERVAL_MS = 200;
/** If both sides lose requests until a check, the numbers depend on when each process checks the old and the new server. */
const CHECK_TOLERANCE = (2 * CHECK_INTERVAL_MS) / REQUEST_INTERVAL_MS;
/** A request may be in flight when an application stops. */
const IN_FLIGHT_TOLERANCE = 1;

export interface Comparison {
  /** The first three bytes of the hosts' addresses. */
  readonly net: string;
  readonly backends: readonly BackendName[];
  readonly setups: readonly SetupName[];
  readonly faults: readonly FaultName[];
  readonly agentOutageMs?: number;
  /** The method of the requests that are counted. */
  readonly method?: Method;
}

/** A shipped setup beside its static file. */
interface Contest {
  readonly name: string;
  readonly path: string;
  /** The static side comes first. */
  readonly listeners: readonly [Listener, Listener];
  /** The faults or phases in which the shipped side may fail more requests. */
  readonly excused: readonly string[];
  /** The faults in which the shipped side must lose no requests. */
  readonly lossless: readonly string[];
  /** The failed requests of all phases that are not excused. */
  readonly total: { before: number; after: number };
}

/** Plays each fault once, against all static files and shipped setups at the same time. */
export async function compareWithStaticFile({
  net,
  backends,
  setups,
  faults,
  agentOutageMs,
  method = 'GET',
}: Comparison): Promise<void> {
  const site = new Site();
  if (agentOutageMs !== undefined) site.agentOutageMs = agentOutageMs;
  await site.start(net, backends, setups);
  for (const { name, backend, warnings } of site.pairs)
    expect.soft(warnings, name).toEqual(backend.warning ? [expect.stringMatching(backend.warning.text)] : []);
  const contests = contestsOf(site);
  for (const fault of faults) {
    site.promote('web2');
    await site.untilAll(
      'the normal state',
      async (one, name) => (await one.uses('web2')) && (await one.uses('web1')) === (name !== 'database'),
    );
    await site.untilReached('web1');
    await site.untilReached('web2');
    await Promise.all(
      site.pairs.flatMap((pair) => [pair.static.openSession('web2'), pair.adopted.openSession('web2')]),
    );
    await FAULTS[fault](site, measurer(site, contests, fault, method));
  }
  // The tolerances of the phases must not add up. The other backends lose requests on both sides, so their sums vary by chance.
  for (const { name, total } of contests.filter(({ name }) => name === 'plain' || name in SETUPS))
    expect
      .soft(total.after, `${name}: failed requests in total, ${total.before} with the static file`)
      .toBeLessThanOrEqual(total.before + CHECK_TOLERANCE);
}

function contestsOf({ pairs, setups }: Site): Contest[] {
  return [
    ...pairs.map(({ name, backend, ...sides }) => ({
      name,
      path: backend.path,
      listeners: [sides.static.listener, sides.adopted.listener] as const,
      excused: backend.warning?.faults ?? [],
      lossless: backend.lossless ?? [],
    })),
    ...setups.map(({ name, setup, ...sides }) => ({
      name,
      path: '/',
      listeners: [sides.static.listener, sides.shipped.listener] as const,
      excused: setup.excused ?? [],
      lossless: [],
    })),
  ].map((contest) => ({ ...contest, total: { before: 0, after: 0 } }));
}

/** Sends requests until `play` has finished, and returns the number that failed. */
async function countFailures(
  listener: Listener,
  method: Method,
  path: string,
  play: Promise<void>,
): Promise<number> {
  const requests: Promise<string | undefined>[] = [];
  const timer = setInterval(() => requests.push(servedBy(listener, path, { method })), REQUEST_INTERVAL_MS);
  await play.finally(() => clearInterval(timer));
  return (await Promise.all(requests)).filter((host) => host === undefined).length;
}

function measurer({ pairs }: Site, contests: readonly Contest[], fault: FaultName, method: Method): Measure {
  return async (phase, play, session) => {
    const playing = play();
    const step = `${fault} (${phase})`;
    const results = await Promise.all(
      contests.map(async ({ name, path, listeners, excused, lossless, total }) => {
        const [before = 0, after = 0] = await Promise.all(
          listeners.map((one) => countFailures(one, method, path, playing)),
        );
        if (!excused.includes(fault) && !excused.includes(step)) {
          // A new member needs a reload on both sides, which the static one may survive by chance.
          const tolerance = before > 0 || fault === 'new member' ? CHECK_TOLERANCE : IN_FLIGHT_TOLERANCE;
          expect
            .soft(after, `${name}, ${step}: failed requests, ${before} with the static file`)
            .toBeLessThanOrEqual(before + tolerance);
          total.before += before;
          total.after += after;
        }
        if (lossless.includes(fault))
          expect.soft(after, `${name}, ${step}: failed requests`).toBeLessThanOrEqual(IN_FLIGHT_TOLERANCE);
        return `${name} ${before}/${after}`;
      }),
    );
    const isOpen = session === 'survives';
    for (const pair of pairs) {
      if (session !== undefined && pair.static.hasSession === isOpen)
        expect
          .soft(pair.adopted.hasSession, `${pair.name}, ${step}: the session ${isOpen ? 'was cut' : 'hangs'}`)
          .toBe(isOpen);
    }
    console.info(`Failed requests (static/shipped) in ${step}: ${results.join(', ')}`);
  };
}
