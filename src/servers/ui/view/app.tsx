import type { JSX } from 'preact';
import {
  answer,
  SIDE_TABS,
  selected,
  showView,
  sideTab,
  stale,
  VIEWS,
  type View,
  view,
} from '../data/state.ts';
import { Activity } from './activity.tsx';
import { Files } from './files.tsx';
import { Headline } from './headline.tsx';
import { JobList } from './job-list.tsx';
import { NetworkMap } from './map.tsx';
import { MemberView } from './member.tsx';
import { MemberList } from './member-list.tsx';
import { ThisNode } from './node.tsx';
import { Notices } from './notices.tsx';
import { Problems } from './problems.tsx';
import { Releases } from './releases.tsx';
import { ServiceList } from './service-list.tsx';
import { SettingList } from './setting-list.tsx';

/** The page sections. A narrow screen shows only one at a time. */
const TABS = [...VIEWS, ...SIDE_TABS] as const;
type Tab = (typeof TABS)[number];

const LISTS: Readonly<Record<View, () => JSX.Element>> = {
  Members: MemberList,
  Services: ServiceList,
  Jobs: JobList,
  Settings: SettingList,
};

export function App(): JSX.Element {
  const tab = sideTab.value ?? view.value;
  const setTab = (next: Tab): void => {
    const list = VIEWS.find((each) => each === next);
    if (list !== undefined) showView(list);
    else sideTab.value = SIDE_TABS.find((each) => each === next);
  };
  const List = LISTS[view.value];
  return (
    <div class="page" data-tab={sideTab.value ?? 'List'} data-stale={stale.value}>
      <Notices />
      <Headline />
      <main>
        <List />
        <div class="side">
          <NetworkMap />
          {selected.value === '' || answer.value === undefined ? (
            <>
              <Releases />
              <Problems />
              <ThisNode />
              <Files />
              <Activity />
            </>
          ) : (
            <MemberView key={selected.value} name={selected.value} />
          )}
        </div>
      </main>
      <nav class="tabs" aria-label="Page sections">
        {TABS.map((each) => (
          <button key={each} type="button" aria-current={tab === each} onClick={() => setTab(each)}>
            {each}
          </button>
        ))}
      </nav>
    </div>
  );
}
