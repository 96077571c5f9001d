import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import { type Chart, chartOf } from '../../../../src/servers/ui/model/sites.ts';

/** `count` members around a point, as near to each other as hosts of one site are. */
function around(dc: string, count: number, [x, y]: readonly [number, number]): MemberRecord[] {
  return Array.from({ length: count }, (_, index) => ({
    name: `${dc}-web${index + 1}`,
    address: '10.0.0.1',
    port: 7946,
    status: 'alive',
    tags: { role: index % 2 === 0 ? 'web' : 'db', dc },
    agent: '',
    self: dc === 'fra' && index === 0,
    rtt_ms: Math.hypot(x, y),
    position: [x + ((index * 7) % 10) / 10, y + ((index * 3) % 10) / 10],
  }));
}

const three = [...around('fra', 12, [0, 0]), ...around('ams', 5, [9, 0]), ...around('sin', 3, [160, 40])];

function sites({ sites: found }: Chart): string[] {
  return found.map(({ label, members }) => `${label} ${members.length}`);
}

describe('the map', () => {
  it('clusters both near and distant sites by round-trip time, and names them by tags unique to each', () => {
    const chart = chartOf(three, 400, 300);
    expect(sites(chart)).toEqual(['fra 12', 'ams 5', 'sin 3']);
    expect(chart.sites.map(({ rttMs }) => rttMs && Math.round(rttMs))).toEqual([undefined, 9, 165]);
  });

  it('names a site by its hosts if no tag identifies it', () => {
    const bare = three.map((member) => ({ ...member, tags: {} }));
    expect(sites(chartOf(bare, 400, 300))).toEqual(['fra-web 12', 'ams-web 5', 'sin-web 3']);
  });

  it.each([
    ['reeve.services', '1x8f2k'],
    ['reeve.jobs', '9qa3'],
    ['duties', 'vip:3'],
    ['duty.vip', '12'],
    ['maint', 'new disk'],
    ['health', 'failing'],
    ['disk', 'passing'],
    ['dc', ''],
  ])('does not name a site after the tag %s=%s', (key, value) => {
    const tagged = three.map((each) => ({
      ...each,
      tags: each.name.startsWith('sin') ? { [key]: value } : {},
    }));
    expect(sites(chartOf(tagged, 400, 300))).toEqual(['fra-web 12', 'ams-web 5', 'sin-web 3']);
  });

  it('omits the middle of a long label', () => {
    const members = [...around('fra', 2, [0, 0]), ...around('production-eu-central-1', 1, [90, 0])];
    expect(chartOf(members, 400, 300).sites.map(({ caption }) => caption)).toEqual([
      'fra',
      'product…ntral-1',
    ]);
  });

  it('finds one site if all hosts are close, and one per host if all are far apart', () => {
    expect(sites(chartOf(around('fra', 40, [5, 5]), 400, 300))).toEqual([' 40']);
    const far = [...around('a', 1, [0, 0]), ...around('b', 1, [90, 0]), ...around('c', 1, [0, 99])];
    expect(sites(chartOf(far, 400, 300))).toEqual(['a 1', 'b 1', 'c 1']);
  });

  it.each([1, 3, 40, 3000])('gives each of %d members a dot inside the map, without overlap', (count) => {
    const members = [
      ...around('fra', Math.ceil(count * 0.6), [0, 0]),
      ...around('ams', Math.floor(count * 0.4), [30, 8]),
    ];
    const { dots, radius, height } = chartOf(members, 400, 300);
    expect(dots).toHaveLength(count);
    expect(height).toBeLessThanOrEqual(300);
    for (const { x, y } of dots) {
      expect(x).toBeGreaterThanOrEqual(radius);
      expect(x).toBeLessThanOrEqual(400 - radius);
      expect(y).toBeGreaterThanOrEqual(radius);
      expect(y).toBeLessThanOrEqual(height - radius);
    }
    const near = dots
      .slice(0, 300)
      .some((a, index) =>
        dots.slice(index + 1, 300).some((b) => Math.hypot(a.x - b.x, a.y - b.y) < radius * 1.9),
      );
    expect(near).toBe(false);
  });

  it('keeps the dots of a site where they are when one of its members fails', () => {
    const failed = three.map((member, index) =>
      index === 3 ? { ...member, status: 'failed' as const } : member,
    );
    const places = (members: readonly MemberRecord[]) =>
      chartOf(members, 400, 300).dots.map(({ x, y }) => [x, y]);
    expect(places(failed)).toEqual(places(three));
  });

  it('counts members without a coordinate, and is empty without any', () => {
    const bare: MemberRecord = {
      name: 'x',
      address: '',
      port: 0,
      status: 'alive',
      tags: {},
      agent: '',
      self: true,
    };
    expect(chartOf([...three, bare], 400, 300).unplaced).toBe(1);
    expect(chartOf([bare], 400, 300)).toMatchObject({ sites: [], dots: [], height: 0, unplaced: 1 });
  });
});
