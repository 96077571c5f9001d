import type { JSX } from 'preact';
import type { MemberRecord } from '../../../api/health.ts';
import { memberHistories, recorded, stretch } from '../data/state.ts';
import { spanOf, timeOf } from '../model/format.ts';
import { type Lane, laneOf, type Stretch } from '../model/lanes.ts';

export function percent(at: number, { from, to }: Stretch): string {
  return `${((100 * (at - from)) / (to - from)).toFixed(3)}%`;
}

/**
 * Draws a member's recent states as bars. The bars are visual only, so screen reader users open the member's details
 * instead.
 */
export function LaneView({ member }: { member: MemberRecord }): JSX.Element {
  const time = stretch.value;
  const { spans, marks }: Lane = laneOf(memberHistories.value, member, recorded.value);
  return (
    <span class="lane" aria-hidden="true">
      {spans.map(({ from, to, state }) => (
        <i
          key={`${state}${from}`}
          class={`span ${state}${from === recorded.value.from ? ' earlier' : ''}`}
          style={{ left: percent(from, time), width: percent(time.from + to - from, time) }}
          title={`${state} from ${timeOf(from, time.to)}, for ${spanOf(to - from)}`}
        />
      ))}
      {marks
        .filter(({ type }) => type !== 'left')
        .map(({ at, type }) => (
          <i
            key={`${type}${at}`}
            class={`mark ${type}`}
            style={{ left: percent(at, time) }}
            title={`${type} ${timeOf(at, time.to)}`}
          />
        ))}
    </span>
  );
}
