import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { stretch } from '../data/state.ts';
import { exactTimeOf, timeOf } from '../model/format.ts';

/** The cursor's label includes seconds if the displayed time range is shorter than this duration. */
const SHORT_MS = 30 * 60_000;

/**
 * A vertical line that crosses all member timelines at the mouse pointer, to help the user correlate events. The line's
 * label shows the time at that position.
 */
export function Cursor(): JSX.Element {
  const line = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const element = line.current;
    const roll = element?.closest('.roll');
    if (!element || !roll) return;
    const move = (event: Event): void => {
      const box = roll.querySelector('.axis')?.getBoundingClientRect();
      if (box === undefined || !(event instanceof PointerEvent)) return;
      const part = (event.clientX - box.left) / box.width;
      element.hidden = part < 0 || part > 1 || event.clientY < box.top || event.pointerType === 'touch';
      if (element.hidden) return;
      const { from, to } = stretch.value;
      element.style.left = `${event.clientX - roll.getBoundingClientRect().left}px`;
      element.style.top = `${box.top - roll.getBoundingClientRect().top}px`;
      const at = from + part * (to - from);
      element.dataset['time'] = to - from < SHORT_MS ? exactTimeOf(at) : timeOf(at, to);
    };
    const leave = (): void => {
      element.hidden = true;
    };
    roll.addEventListener('pointermove', move);
    roll.addEventListener('pointerleave', leave);
    return () => {
      roll.removeEventListener('pointermove', move);
      roll.removeEventListener('pointerleave', leave);
    };
  }, []);
  return <div class="cursor" ref={line} hidden aria-hidden="true" />;
}
