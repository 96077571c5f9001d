import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, expect, it, vi } from 'vitest';
import { statusOf } from '../../../../src/system/programs/processes.ts';
import { startProgramTimeout } from '../../../../src/system/programs/running-program.ts';
import { needs } from '../../../support/machine.ts';

describe('the timeout of a program', () => {
  it(
    'does not expire if the program has exited while the event loop was blocked',
    needs('/proc'),
    async () => {
      const child = spawn('true');
      const expire = vi.fn();
      const cancel = startProgramTimeout(child.pid, 0, expire);
      const dueAt = performance.now() + 5;
      while (statusOf(child.pid as number)?.isZombie === false || performance.now() < dueAt);
      await once(child, 'exit');
      cancel();
      expect(expire).not.toHaveBeenCalled();
    },
  );

  it('expires while the program is running', async () => {
    const child = spawn('sleep', ['600']);
    startProgramTimeout(child.pid, 0, () => child.kill());
    expect(await once(child, 'exit')).toEqual([null, 'SIGTERM']);
  });
});
