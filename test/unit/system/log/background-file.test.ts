import { describe, expect, it } from 'vitest';
import { BackgroundFile } from '../../../../src/system/log/background-file.ts';

describe('a log file', () => {
  it('continues in the middle of a line once there is free space again', async () => {
    let [room, text] = [8, ''];
    const file = new BackgroundFile(async (bytes) => {
      if (room === 0) throw new Error('no space left on device');
      const taken = Buffer.from(bytes.subarray(0, room));
      text += taken.toString();
      room -= taken.length;
      return taken.length;
    });
    for (const line of ['first', 'second']) file.line(line);
    await file.flush();
    expect(text).toBe('first\nse');
    room = 1_000;
    file.line('third');
    await file.flush();
    expect(text).toBe('first\nsecond\nthird\n');
  });

  it('holds a bounded backlog on a stalled disk, and refuses the rest', async () => {
    const file = new BackgroundFile(() => new Promise(() => undefined));
    file.line('stalled');
    await Promise.resolve();
    const kept = Array.from({ length: 2_000 }, () => file.line('x'.repeat(1_023))).filter(Boolean);
    expect([kept.length, file.takeQueued().length]).toEqual([1_024, 1 << 20]);
  });
});
