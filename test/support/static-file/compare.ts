import { expect } from 'vitest';
import type { BackendName } from './backends.ts';
import { CHECK_INTERVAL_MS } from './balancer.ts';
import { FAULTS, type FaultName, type Measure } from './faults.ts';
import { Site } from './site.ts';

const REQUEST_INTERVAL_MS = 200;
/** If both sides lose requests until a check, the numbers depend on when each process checks the old and the new server. */
const CHECK_TOLERANCE = (2 * CHECK_INTERVAL_MS) / REQUEST_INTERVAL_MS;
/** A request may be in flight when an application stops. */
const IN_FLIGHT_TOLERANCE = 1;

/** Plays each fault once, against all static backends and their adoptions at the same time. */
export async function compareWithStaticFile(
  net: string,
  backends: readonly BackendName[],
  faults: readonly FaultName[],
): Promise<void> {
  const site = new Site();
  await site.start(net, backends);
  for (const { name, backend, warnings } of site.pairs)
    expect.soft(warnings, name).toEqual(backend.warning ? [expect.stringMatching(backend.warning.text)] : []);
  for (const fault of faults) {
    site.promote('web2');
    await site.untilAll(
      'the normal state',
      async (one, name) => (await one.uses('web2')) && (await one.uses('web1')) === (name !== 'database'),
    );
    await Promise.all(
      site.pairs.flatMap((pair) => [pair.static.openSession('web2'), pair.adopted.openSession('web2')]),
    );
    await FAULTS[fault](site, measurer(site, fault));
  }
}

function measurer({ pairs }: Site, fault: FaultName): Measure {
  return async (phase, play, session) => {
    const sent = new Map(
      pairs.flatMap((pair) => [pair.static, pair.adopted]).map((one) => [one, [] as Promise<boolean>[]]),
    );
    const timer = setInterval(() => {
      for (const [balancer, requests] of sent) requests.push(balancer.request());
    }, REQUEST_INTERVAL_MS);
    await play().finally(() => clearInterval(timer));
    const results: string[] = [];
    for (const pair of pairs) {
      const failed = async (side: 'static' | 'adopted'): Promise<number> =>
        (await Promise.all(sent.get(pair[side])!)).filter((isOk) => !isOk).length;
      const [before, after] = [await failed('static'), await failed('adopted')];
      const cell = `${pair.name}, ${fault} (${phase})`;
      results.push(`${pair.name} ${before}/${after}`);
      if (!pair.backend.warning?.faults.some((one) => one === fault || one === `${fault} (${phase})`)) {
        // A new member needs a reload on both sides, which the static one may survive by chance.
        const tolerance = before > 0 || fault === 'new member' ? CHECK_TOLERANCE : IN_FLIGHT_TOLERANCE;
        expect
          .soft(after, `${cell}: failed requests, ${before} with the static file`)
          .toBeLessThanOrEqual(before + tolerance);
      }
      if (pair.backend.lossless?.includes(fault))
        expect.soft(after, `${cell}: failed requests`).toBeLessThanOrEqual(IN_FLIGHT_TOLERANCE);
      const isOpen = session === 'survives';
      if (session !== undefined && pair.static.hasSession === isOpen)
        expect
          .soft(pair.adopted.hasSession, `${cell}: the session ${isOpen ? 'was cut' : 'hangs'}`)
          .toBe(isOpen);
    }
    console.info(`Failed requests (static/adopted) in ${fault} (${phase}): ${results.join(', ')}`);
  };
}
