import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { SettingRecord } from '../../../api/settings.ts';
import { now, query, settings } from '../data/state.ts';
import { sentence, timeOf } from '../model/format.ts';
import { findByWords } from '../model/search.ts';
import { Catalog, MemberLink, More, NoMatch, PAGE_SIZE } from './list-parts.tsx';
import { StatusIcon } from './status-icon.tsx';

/** One row per cluster setting, with the value and its author. */
export function SettingList(): JSX.Element {
  const [limit, setLimit] = useState(PAGE_SIZE);
  const all = findByWords(query.value, settings.value?.settings ?? [], ({ key, value, by, node }) => [
    `${key}=${value}`,
    by,
    node,
  ]);
  return (
    <Catalog title="Settings" hint="Key, value, user, member">
      {settings.value?.warnings.map((warning) => (
        <p key={warning} class="caution">
          <StatusIcon shape="warning" /> {sentence(warning)}
        </p>
      ))}
      {all.length === 0 && <EmptyList />}
      <ul>
        {all.slice(0, limit).map((setting) => (
          <Setting key={setting.key} setting={setting} />
        ))}
      </ul>
      <More hidden={all.length - limit} show={() => setLimit(limit + PAGE_SIZE)} />
    </Catalog>
  );
}

function EmptyList(): JSX.Element {
  const total = settings.value?.settings.length;
  if (total === undefined) return <p class="nobody">Waiting for the settings from the agent.</p>;
  if (total > 0) return <NoMatch what="settings" total={total} />;
  return (
    <p class="nobody">
      The cluster has no settings. To create a setting, use <code>reeve setting set KEY VALUE</code>.
    </p>
  );
}

function Setting({ setting }: { setting: SettingRecord }): JSX.Element {
  const { key, value, by, node, at } = setting;
  return (
    <li class="setting-row" data-setting={key} tabIndex={-1}>
      <b>{key}</b> {value === '' ? <span class="quiet">(empty)</span> : <Value text={value} />}{' '}
      <span class="origin">
        <time dateTime={at} title={at}>
          {timeOf(Date.parse(at), now.value)}
        </time>{' '}
        by {by} on <MemberLink name={node} />
      </span>
    </li>
  );
}

/** Renders each line separately, because the web UI escapes all control characters in text, including line breaks. */
function Value({ text }: { text: string }): JSX.Element {
  return (
    <code>
      {text.split('\n').flatMap((line, index) => (index === 0 ? [line] : [<br key={index} />, line]))}
    </code>
  );
}
