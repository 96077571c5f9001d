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

it.each([
  ['throws', "throw new Error('exit status 1')", 'the run ended with an error'],
  [
    'times out',
    'await new Promise((_, fail) => (signal.onabort = () => fail(signal.reason)))',
    'ended after its timeout of 1s',
  ],
])("reports only the agent's own words to the sender if a module %s", async (_, body, reason) => {
  const module = join(folderOfTest(), 'handler.mjs');
  writeFileSync(module, `export const handle = async (_, { signal }) => { ${body}; };`, { mode: 0o600 });
  const { reeve } = await startAgent({ event_handlers: [`user,module=${module}`], handler_timeout: '1s' });
  const { members } = JSON.parse((await reeve('event -wait -format=json purge')).stdout);
  expect(members[0].handlers[0].reason).toBe(reason);
});
