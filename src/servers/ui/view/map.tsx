import type { JSX, RefObject } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { MemberRecord } from '../../../api/health.ts';
import { members, now, selected, shown } from '../data/state.ts';
import { countOf, rttOf } from '../model/format.ts';
import { type Chart, chartOf, type Dot, type Site } from '../model/sites.ts';

/** The map's maximum height, as a fraction of its width. */
const HEIGHT = 0.8;

/** A click within this many pixels of a dot selects the dot. */
const REACH = 12;

/** A map of the members, based on their round-trip times. */
export function NetworkMap(): JSX.Element {
  const box = useRef<SVGSVGElement>(null);
  const all = members.value;
  const width = useWidth(box);
  // Coordinates drift constantly, so the layout is recomputed only once a minute or when membership changes.
  const names = all
    .map(({ name, position }) => (position === undefined ? '' : name))
    .sort()
    .join();
  const minute = Math.floor(now.value / 60_000);
  // Depend on the member names and the minute, not on the member records.
  const chart = useMemo(() => chartOf(all, width, width * HEIGHT), [names, minute, width]);
  const statuses = new Map(all.map(({ name, status }) => [name, status]));
  const visible = new Set(shown.value.map(({ name }) => name));
  const groups = Object.groupBy(chart.dots, ({ member }) =>
    visible.has(member.name) ? (statuses.get(member.name) ?? 'left') : 'dimmed',
  );
  const chosen = chart.dots.find(({ member }) => member.name === selected.value);
  const click = (event: MouseEvent): void => {
    const matrix = box.current?.getScreenCTM()?.inverse();
    if (!matrix) return;
    const { x, y } = new DOMPoint(event.clientX, event.clientY).matrixTransform(matrix);
    const near = nearest(chart.dots, x, y);
    if (near !== undefined) selected.value = near.member.name;
  };
  return (
    <section class="map" id="map" aria-labelledby="map-title">
      <h2 id="map-title">{titleOf(chart, all)}</h2>
      {/* biome-ignore lint/a11y/useKeyWithClickEvents: the list has the same members, and arrows. */}
      <svg
        ref={box}
        viewBox={`0 0 ${width} ${chart.height}`}
        role="img"
        aria-label={describe(chart)}
        onClick={click}
      >
        <SiteLinks sites={chart.sites} />
        {chart.sites.map((site) => (
          <SiteView key={site.members[0]?.name} site={site} />
        ))}
        {Object.entries(groups).map(([status, dots = []]) => (
          <path
            key={status}
            class={`dots ${status}`}
            d={pathOf(status, dots, chart.radius)}
            stroke-width={chart.radius * 2}
          />
        ))}
        {chosen && <circle class="chosen" cx={chosen.x} cy={chosen.y} r={chart.radius + 4} />}
      </svg>
    </section>
  );
}

/**
 * Returns the element's actual width. The map is drawn at this width, so that the map's text is not scaled.
 */
function useWidth(box: RefObject<SVGSVGElement | null>): number {
  const [width, setWidth] = useState(400);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      if (entry !== undefined && entry.contentRect.width > 0) setWidth(Math.round(entry.contentRect.width));
    });
    if (box.current !== null) observer.observe(box.current);
    return () => observer.disconnect();
  }, [box]);
  return width;
}

function titleOf({ sites, unplaced }: Chart, all: readonly MemberRecord[]): string {
  const where = sites.length > 0 ? countOf(sites.length, 'site') : 'No coordinates yet';
  return unplaced === 0 || unplaced === all.length ? where : `${where}, ${unplaced} not placed yet`;
}

function describe({ sites }: Chart): string {
  if (sites.length === 0) return 'No coordinates yet';
  return `By round-trip time: ${sites.map(({ label, members: { length }, rttMs }) => `${label || 'a site'} with ${countOf(length, 'member')}${rttMs === undefined ? ', where this node is' : `, ${rttOf(rttMs)} away`}`).join('; ')}`;
}

function SiteLinks({ sites }: { sites: readonly Site[] }): JSX.Element | null {
  const home = sites.find(({ rttMs }) => rttMs === undefined);
  if (home === undefined) return null;
  const d = sites.map(({ x, y }) => `M${home.x} ${home.y}L${x} ${y}`).join('');
  return <path class="ways" d={d} />;
}

function SiteView({ site }: { site: Site }): JSX.Element {
  const { x, y, radius, label, caption, members: inside, rttMs } = site;
  const below = y + radius + 14;
  return (
    <g class={rttMs === undefined ? 'site home' : 'site'}>
      {caption !== label && <title>{label}</title>}
      <circle cx={x} cy={y} r={radius + 3} />
      <text x={x} y={below}>
        <tspan class="label">{caption || countOf(inside.length, 'member')}</tspan>
        <tspan x={x} dy="13">
          {label && inside.length.toLocaleString('en')}
          {label && ' · '}
          {rttMs === undefined ? 'here' : rttOf(rttMs)}
        </tspan>
      </text>
    </g>
  );
}

/**
 * Builds one SVG path for up to thousands of dots, using round line caps. Failed members are drawn as crosses, and
 * members that have left are drawn as rings.
 */
function pathOf(status: string, dots: readonly Dot[], radius: number): string {
  const shape = shapeOf(status, radius);
  return dots.map(({ x, y }) => `M${x.toFixed(1)} ${y.toFixed(1)}${shape}`).join('');
}

/** Returns the path commands that draw a cross, a ring or a dot around the current point. */
function shapeOf(status: string, radius: number): string {
  const r = Math.max(2, radius * 0.8);
  const cross = `m${-r} ${-r}l${2 * r} ${2 * r}m0 ${-2 * r}l${-2 * r} ${2 * r}`;
  const ring = `m${-r} 0a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
  if (status === 'failed') return cross;
  if (status === 'left' || status === 'leaving') return ring;
  return 'h0';
}

function nearest(dots: readonly Dot[], x: number, y: number): Dot | undefined {
  let best: Dot | undefined;
  let min = REACH;
  for (const dot of dots) {
    const away = Math.hypot(dot.x - x, dot.y - y);
    if (away >= min) continue;
    min = away;
    best = dot;
  }
  return best;
}
