import { isIP } from 'node:net';
import * as s from '../api/schema.ts';
import { encodeBase64 } from '../base/base64.ts';
import { lamportTime } from '../base/lamport-time.ts';
import type { SavedRoster } from '../serf/config.ts';

/** The remembered members in `peers.json`. The ages count back from `at`, which is in Unix milliseconds. */
export const ROSTER = s.object({
  at: s.number,
  members: s.list(
    s.object({
      name: s.text,
      address: s.object({ ip: s.text, port: s.count }),
      meta: s.text,
      vsn: s.text,
      absentMs: s.optional(s.number),
    }),
  ),
  departures: s.list(
    s.object({ node: s.text, ltime: s.text, isGone: s.flag, willReturn: s.flag, ageSeconds: s.count }),
  ),
});
export type RosterJson = s.Infer<typeof ROSTER>;

export function rosterJson({ members, departures }: SavedRoster, at: number): RosterJson {
  return {
    at,
    members: members.map(({ meta, vsn, absentMs, ...node }) => ({
      ...node,
      meta: encodeBase64(meta),
      vsn: encodeBase64(vsn),
      ...(absentMs !== undefined && { absentMs: Math.round(absentMs) }),
    })),
    departures: departures.map((one) => ({
      ...one,
      ltime: String(one.ltime),
      willReturn: one.willReturn === true,
    })),
  };
}

export function readRoster({ at, members, departures }: RosterJson, now: number): SavedRoster {
  const downMs = Math.max(0, now - at);
  return {
    members: members
      .filter(({ address }) => isIP(address.ip) !== 0 && address.port <= 0xffff)
      .map(({ meta, vsn, absentMs, ...node }) => ({
        ...node,
        meta: Buffer.from(meta, 'base64'),
        vsn: Buffer.from(vsn, 'base64'),
        absentMs: absentMs === undefined ? undefined : absentMs + downMs,
      })),
    departures: departures
      .filter(({ ltime }) => /^\d{1,19}$/.test(ltime))
      .map((one) => ({
        ...one,
        ltime: lamportTime(BigInt(one.ltime)),
        ageSeconds: one.ageSeconds + Math.floor(downMs / 1000),
      })),
  };
}
