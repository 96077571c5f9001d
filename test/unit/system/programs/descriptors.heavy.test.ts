import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { needs } from '../../../support/machine.ts';

it('fails only the run that lacks descriptors, and leaks none', {
  ...needs('/proc'),
  timeout: 60_000,
}, () => {
  const command = 'ulimit -n 256 && exec "$0" --import tsx test/support/scarce-descriptors.ts';
  const printed = execFileSync('/bin/sh', ['-c', command, process.execPath], {
    encoding: 'utf8',
    timeout: 50_000,
  });
  const recovers = [
    { type: 'error', message: expect.stringContaining('EMFILE') },
    { type: 'code', code: 0 },
  ];
  expect(JSON.parse(printed)).toMatchObject({
    handler: recovers,
    job: recovers,
    command: recovers,
    reload: recovers,
    fallback: expect.stringContaining('EMFILE'),
    hasLeaked: false,
  });
});
