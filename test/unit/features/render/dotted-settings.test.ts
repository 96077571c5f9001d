import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { compileTemplate } from '../../../../src/features/render/template/template.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { startAgent } from '../../handlers/lone-agent.ts';

it.each([
  ['settings.app.version', 1],
  ['settings.pool.size', 1],
  ['settings.color.size', 0],
  ['settings["app.version"]', 0],
  ['settings["app.version"].size', 0],
  ['self.tags.role', 0],
])('%s causes %i warnings', (expression, count) => {
  const template = compileTemplate('t', `{{ ${expression} | default: 1 }}`);
  expect(template.notes((key) => key === 'pool.size')).toHaveLength(count);
});

it('render shows the bracket form until the template has it, the log shows it once, and health stays OK', async () => {
  const folder = folderOfTest();
  const [template, target] = [`${folder}/template`, `${folder}/out`];
  writeFileSync(template, '{{ settings.app.version | default: "v1" }}');
  const { reeve, log } = await startAgent({ renderers: { version: { template, target } } });
  for (const line of ['render version', 'render version -dry-run', 'render'])
    expect((await reeve(line)).stdout).toContain('settings["app.version"]');
  expect(log().split('settings["app.version"]')).toHaveLength(2);
  expect((await reeve('health')).code).toBe(0);
  writeFileSync(template, '{{ settings["app.version"] | default: "v1" }}');
  expect((await reeve('render version')).stdout).not.toContain('warning');
});
