import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const DEMO = join(import.meta.dirname, '../../scripts/demo.ts');

it('on another system, the demo says that it requires Linux and starts nothing', () => {
  const asMacOs = "--import=data:text/javascript,Object.defineProperty(process,'platform',{value:'darwin'})";
  expect(spawnSync(process.execPath, [asMacOs, DEMO], { encoding: 'utf8', timeout: 30_000 })).toMatchObject({
    status: 1,
    stdout: '',
    stderr: expect.stringMatching(/^The demo requires Linux.*npm start/),
  });
});
