import { renameSync } from 'node:fs';
import { expect, it } from 'vitest';
import { stage } from '../../../../../src/features/render/file/stage.ts';
import { openTarget, readTarget } from '../../../../../src/features/render/file/target.ts';
import { needs } from '../../../../support/machine.ts';
import { put, scratch } from '../samples.ts';

const files = scratch();

it(
  'staging fails instead of copying owner and mode if the target was replaced after it was read',
  needs('/proc'),
  async () => {
    const target = await openTarget(files.path('f'));
    put(target.file, 'secret');
    const known = readTarget(target);
    renameSync(target.file, files.path('g'));
    put(target.file, 'a trap');
    const staging = stage(target, Buffer.from('new'), known, 0o644, process.env['PATH']);
    await expect(staging).rejects.toThrow('another process has just replaced the file');
    target[Symbol.dispose]();
  },
);
