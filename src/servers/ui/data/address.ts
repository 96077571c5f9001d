import { batch, effect } from '@preact/signals';
import { HOURS } from '../model/time-range.ts';
import {
  chosenHours,
  openRun,
  openService,
  query,
  SIDE_TABS,
  selected,
  sideTab,
  status,
  VIEWS,
  view,
} from './state.ts';

function hoursText(hours: number): string {
  return String(Number(hours.toFixed(2)));
}

function readAddress(): void {
  const words = new URLSearchParams(location.hash.slice(1));
  query.value = words.get('find') ?? '';
  status.value = words.get('status') ?? '';
  chosenHours.value = HOURS.find((each) => hoursText(each) === words.get('hours'));
  selected.value = words.get('member') ?? '';
  openService.value = words.get('service') ?? '';
  openRun.value = words.get('run') ?? '';
  view.value = VIEWS.find((each) => each.toLowerCase() === words.get('view')) ?? 'Members';
  sideTab.value = SIDE_TABS.find((each) => each.toLowerCase() === words.get('tab'));
}

function addressWords(): string {
  return new URLSearchParams({
    ...(view.value === 'Members' ? {} : { view: view.value.toLowerCase() }),
    ...(sideTab.value === undefined ? {} : { tab: sideTab.value.toLowerCase() }),
    ...(view.value !== 'Services' || openService.value === '' ? {} : { service: openService.value }),
    ...(view.value !== 'Jobs' || openRun.value === '' ? {} : { run: openRun.value }),
    ...(selected.value === '' ? {} : { member: selected.value }),
    ...(query.value === '' ? {} : { find: query.value }),
    ...(status.value === '' ? {} : { status: status.value }),
    ...(chosenHours.value === undefined ? {} : { hours: hoursText(chosenHours.value) }),
  }).toString();
}

/** Syncs the view options with the URL. The browser's Back button closes the member panel, or returns to the previous tab. */
export function keepAddress(): void {
  readAddress();
  // Without the batch, the effect would write a half-read state back to the URL.
  addEventListener('hashchange', () => batch(readAddress));
  let before = { member: selected.value, tab: sideTab.value ?? view.value };
  effect(() => {
    const words = addressWords();
    const place = { member: selected.value, tab: sideTab.value ?? view.value };
    const isNewPlace = place.tab !== before.tab || (before.member === '' && place.member !== '');
    before = place;
    if (words === location.hash.slice(1)) return;
    const url = words === '' ? location.pathname + location.search : `#${words}`;
    if (isNewPlace) history.pushState(null, '', url);
    else history.replaceState(null, '', url);
  });
}
