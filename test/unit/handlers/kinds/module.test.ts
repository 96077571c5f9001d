import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../../support/folder.ts';
import { startAgent } from '../lone-agent.ts';

it('gives a module a payload that reads as text, and has its own memory', async () => {
  const [module, out] = ['handler.mjs', 'out'].map((name) => join(folderOfTest(), name));
  const source = `import { writeFileSync } from 'node:fs';
    export const handle = ({ payload }) => writeFileSync('${out}', payload.toString() + payload.buffer.byteLength);`;
  writeFileSync(module, source, { mode: 0o600 });
  const { reeve } = await startAgent({ event_handlers: [`user,module=${module}`] });
  await reeve('event invalidate key');
  await expect.poll(() => readFileSync(out, 'utf8')).toBe('key3');
});
