import type { JSX } from 'preact';
import { chosenHours, hours, memberHistories, members, past, recorded, stretch } from '../data/state.ts';
import { countOf, dayOf, timeOf } from '../model/format.ts';
import { cutOff, failedOverTime, lanesWithHistory, type Stretch } from '../model/lanes.ts';
import { HOURS, rangeLabelOf } from '../model/time-range.ts';
import { percent } from './lane.tsx';

/** The number of time buckets in the chart. Even a wide screen cannot show more detail. */
const PARTS = 240;

/** The possible intervals between ticks on the time axis, in minutes. The axis has room for six ticks. */
const STEPS: readonly number[] = [1, 5, 15, 60, 240, 1440];
const MAX_TICKS = 6;
const TWO_DAYS_MS = 172_800_000;

/** The time axis of the lanes. Above the axis, a chart shows the number of failed members. */
export function Timeline(): JSX.Element {
  const time = stretch.value;
  const lanes = lanesWithHistory(memberHistories.value, members.value, recorded.value);
  const failed = failedOverTime(lanes, time, PARTS);
  const max = Math.max(...failed);
  return (
    <div class="timeline">
      <div class="total">
        <span>{max === 0 ? 'None failed in' : `Peak: ${countOf(max, 'member')} failed in`}</span>
        <Stretches />
      </div>
      <div class="axis" aria-hidden="true">
        <svg aria-hidden="true" class="failures" viewBox={`0 0 ${PARTS} 1`} preserveAspectRatio="none">
          <path vector-effect="non-scaling-stroke" d={outline(failed, max)} />
        </svg>
        {ticksOf(time).map((at) => (
          <span key={at} class="tick" style={{ left: percent(at, time) }}>
            {time.to - time.from > TWO_DAYS_MS ? dayOf(at) : timeOf(at, at)}
          </span>
        ))}
      </div>
    </div>
  );
}

/** A step chart of the number of failed members, with gaps where that number is zero. */
function outline(counts: readonly number[], max: number): string {
  return counts
    .map((count, index) => {
      if (count === 0) return '';
      const begins = (counts[index - 1] ?? 0) === 0 ? `M${index} 1` : '';
      const ends = (counts[index + 1] ?? 0) === 0 ? 'V1' : '';
      return `${begins}V${1 - count / max}h1${ends}`;
    })
    .join('');
}

/** Returns the positions of the ticks on the time axis. Ticks fall on round values of the local time. */
function ticksOf({ from, to }: Stretch): number[] {
  const minutes = STEPS.find((step) => (to - from) / (step * 60_000) <= MAX_TICKS) ?? 1440;
  const length = minutes * 60_000;
  const offset = new Date(to).getTimezoneOffset() * 60_000;
  const ticks: number[] = [];
  // A label too close to an edge would be clipped.
  const margin = (to - from) * 0.025;
  for (let at = Math.ceil((from - offset) / length) * length + offset; at <= to; at += length) {
    if (at >= from + margin && at <= to - margin) ticks.push(at);
  }
  return ticks;
}

/**
 * Shades the periods in which this node was isolated. During those periods, this node's view of other members
 * was unreliable.
 */
export function CutOff(): JSX.Element {
  const time = stretch.value;
  return (
    <div class="cut-off" aria-hidden="true">
      {cutOff(past.value, { from: time.from, to: recorded.value.to }).map(({ from, to }) => (
        <i
          key={from}
          style={{ left: percent(from, time), width: percent(time.from + to - from, time) }}
          title={`this node was isolated starting at ${timeOf(from, time.to)}`}
        />
      ))}
    </div>
  );
}

function Stretches(): JSX.Element {
  return (
    <fieldset class="choices stretches">
      <legend class="hidden">Time range</legend>
      {HOURS.map((length) => (
        <button
          key={length}
          type="button"
          aria-pressed={hours.value === length}
          onClick={() => {
            chosenHours.value = length;
          }}
        >
          {rangeLabelOf(length)}
        </button>
      ))}
    </fieldset>
  );
}
