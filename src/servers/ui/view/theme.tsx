import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { StatusIcon } from './status-icon.tsx';

const THEMES: readonly string[] = ['auto', 'light', 'dark'];
const KEY = 'reeve-theme';

/** Switches between the system theme and a manually chosen light or dark theme. */
export function ThemeButton(): JSX.Element {
  const [theme, setTheme] = useState(() => localStorage.getItem(KEY) ?? 'auto');
  useEffect(() => {
    document.documentElement.dataset['theme'] = theme;
    localStorage.setItem(KEY, theme);
  }, [theme]);
  const next = THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length] ?? 'auto';
  return (
    <button type="button" class="theme" onClick={() => setTheme(next)} title={`Change to ${next}`}>
      <StatusIcon shape="leaving" />
      <span class="hidden">Colours: </span>
      {theme}
    </button>
  );
}
