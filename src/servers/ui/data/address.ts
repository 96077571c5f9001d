import { batch, effect, signal } from '@preact/signals';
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

/** The state of a history entry that was added when a member's panel opened. */
interface PanelEntry {
  /** The address words of the entry before it. */
  readonly openedFrom: string;
}

function currentPlace(): { readonly member: string; readonly tab: string } {
  return { member: selected.value, tab: sideTab.value ?? view.value };
}

/**
 * Syncs the view options with the URL. The browser's Back button closes the member panel, or returns to the previous tab.
 * Closing the panel in another way goes back too, so that no history entry repeats the one before it.
 */
export function keepAddress(): void {
  readAddress();
  let before = { ...currentPlace(), words: addressWords() };
  // Going back is asynchronous. Changes that the user makes in the meantime are written afterwards.
  const isGoingBack = signal(false);
  addEventListener('popstate', () => {
    // Without the batch, the effect would write a half-read state back to the URL.
    if (!isGoingBack.value) batch(readAddress);
    isGoingBack.value = false;
  });
  effect(() => {
    if (isGoingBack.value) return;
    const previous = before;
    const words = addressWords();
    const { member, tab } = currentPlace();
    before = { member, tab, words };
    if (words === location.hash.slice(1)) return;
    const url = words === '' ? location.pathname + location.search : `#${words}`;
    const entry = history.state as PanelEntry | null;
    if (tab !== previous.tab) history.pushState(null, '', url);
    else if (previous.member === '' && member !== '')
      history.pushState({ openedFrom: previous.words } satisfies PanelEntry, '', url);
    else if (entry?.openedFrom !== words) history.replaceState(entry, '', url);
    else {
      isGoingBack.value = true;
      history.back();
    }
  });
}
