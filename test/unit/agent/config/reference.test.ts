import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { configReference } from '../../../../scripts/lib/config-reference.ts';
import { CONFIG_KEYS } from '../../../../src/agent/config/table/table.ts';

it('docs/configuration.md matches what npm run docs generates from the table', () => {
  const page = readFileSync(new URL('../../../../docs/configuration.md', import.meta.url), 'utf8');
  expect(page).toBe(configReference());
});

it('the reference names every key', () => {
  const page = configReference();
  for (const key of CONFIG_KEYS) expect(page).toContain(`\`${key}\``);
});
