import type { JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { members, query } from '../data/state.ts';
import { facetsOf, withTag, wordFor } from '../model/search.ts';

/**
 * The tag filter. Choosing a tag adds the tag to the search text, which the user can see and edit. A closed menu reports
 * every arrow key as a change, so a tag that the keyboard has reached waits for Enter or for the focus to leave.
 */
export function TagChoice(): JSX.Element | null {
  const [reached, setReached] = useState('');
  const isKeyActive = useRef(false);
  const facets = facetsOf(members.value);
  if (facets.length === 0) return null;
  const choose = (menu: HTMLSelectElement): void => {
    const word = menu.value;
    const at = word.indexOf('=');
    if (at > 0) query.value = withTag(query.value, word.slice(0, at), word.slice(at + 1));
    menu.value = '';
    isKeyActive.current = false;
    setReached('');
  };
  // The change that a key causes follows the key's event in the same task.
  const noteKey = (): void => {
    isKeyActive.current = true;
    setTimeout(() => {
      isKeyActive.current = false;
    });
  };
  return (
    <select
      name="tag"
      aria-label="Add a tag to the search"
      class={reached === '' ? undefined : 'reached'}
      value={reached}
      onKeyDown={(event) => {
        if (event.key === 'Escape') setReached('');
        else if (event.key !== 'Enter') noteKey();
        else if (event.currentTarget.value !== '') {
          event.preventDefault();
          choose(event.currentTarget);
        }
      }}
      onKeyPress={noteKey}
      onChange={({ currentTarget }) => {
        if (isKeyActive.current) setReached(currentTarget.value);
        else choose(currentTarget);
      }}
      onBlur={({ currentTarget }) => choose(currentTarget)}
    >
      <option value="">Tag</option>
      {facets.map(({ key, values }) => (
        <optgroup key={key} label={key}>
          {values.map(([value, count]) => (
            <option key={value} value={`${key}=${value}`}>
              {wordFor(key, value)} ({count})
            </option>
          ))}
        </optgroup>
      ))}
    </select>
  );
}
