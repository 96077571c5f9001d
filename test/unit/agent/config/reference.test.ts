import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { configReference } from '../../../../scripts/lib/config-reference.ts';
import { readConfig } from '../../../../src/agent/config/read/decode.ts';
import { CONFIG_KEYS, CONFIG_TABLE } from '../../../../src/agent/config/table/table.ts';

it('docs/configuration.md matches what npm run docs generates from the table', () => {
  const page = readFileSync(new URL('../../../../docs/configuration.md', import.meta.url), 'utf8');
  expect(page).toBe(configReference());
});

it('the reference names every key', () => {
  const page = configReference();
  for (const key of CONFIG_KEYS) expect(page).toContain(`\`${key}\``);
});

it.each([
  ['node_name', '*Last-non-empty*'],
  ['event_handlers', '*Concatenated*, *Reload*'],
  ['handlers', '*Merged*, *reeve-only*, *Reload*'],
])('the reference marks %s with %s, and its legend explains the marks', (key, marks) => {
  const [legend, ...sections] = configReference().split('\n### ');
  expect(sections.find((section) => section.startsWith(`\`${key}\`\n`))).toContain(`[${marks}](#keys)`);
  for (const mark of marks.split(', ')) expect(legend).toContain(`| ${mark} |`);
});

it('the reference describes a shared field once, unless its default differs', () => {
  const page = configReference();
  expect(page.match(/^\| `guards\.min_members` \|/gm)).toHaveLength(1);
  expect(page).toMatch(/same as in \[`renderers`\].*`guards\.min_members`/);
  expect(page.match(/^\| `guards\.require_quorum` \|/gm)).toHaveLength(2);
});

it.each([
  ['guards.max_removed', { handlers: { h: { kind: 'state', run: 'true', guards: { max_removed: 3 } } } }],
  [
    'guards.require_quorum',
    { handlers: { h: { kind: 'state', run: 'true', guards: { require_quorum: 3 } } } },
  ],
  ['quorum', { duties: { d: { quorum: 3 } } }],
])('the reference offers a count for %s only if the agent accepts one', (field, config) => {
  const isAccepted = 'layer' in readConfig(CONFIG_TABLE, 'c.json', JSON.stringify(config));
  expect(configReference()).toContain(`| \`${field}\` | ${isAccepted ? 'count or ' : ''}percentage |`);
});
