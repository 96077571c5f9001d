import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { selected } from '../data/state.ts';
import { Activity } from './activity.tsx';
import { Files } from './files.tsx';
import { Headline } from './headline.tsx';
import { NetworkMap } from './map.tsx';
import { MemberView } from './member.tsx';
import { MemberList } from './member-list.tsx';
import { ThisNode } from './node.tsx';
import { Notices } from './notices.tsx';

/** The page sections. A narrow screen shows only one at a time. */
const TABS = ['Members', 'Map', 'Events', 'Node'] as const;

export function App(): JSX.Element {
  const [tab, setTab] = useState<(typeof TABS)[number]>('Members');
  return (
    <div class="page" data-tab={tab}>
      <Notices />
      <Headline />
      <main>
        <MemberList />
        <div class="side">
          <NetworkMap />
          {selected.value === '' ? (
            <>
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
