import { effect } from '@preact/signals';
import { escapeLineForTerminal } from '../../../base/terminal-escape.ts';
import { answer, areProblemsKnown, areProblemsPaused, headline, stale } from './state.ts';

/** Keeps the title and the icon of the browser's tab. This is not part of a view, because a hidden page renders late. */
export function keepTab(): void {
  const icons = document.getElementById('page')?.dataset;
  effect(() => {
    if (answer.value === undefined) return;
    document.title = escapeLineForTerminal(`${titleText()} ${answer.value.node} · reeve`);
    const icon = icons?.[iconName()];
    const element = document.querySelector('link[rel="icon"]');
    if (icon !== undefined && element?.getAttribute('href') !== icon) element?.setAttribute('href', icon);
  });
}

function titleText(): string {
  const { problem, rest } = headline.value;
  if (stale.value) return 'Out of date.';
  return areProblemsPaused.value ? `Out of date. ${problem ?? ''}`.trimEnd() : (problem ?? rest);
}

function iconName(): 'trouble' | 'unknown' | 'well' {
  if (stale.value || headline.value.problem !== undefined) return 'trouble';
  return areProblemsKnown.value ? 'well' : 'unknown';
}
