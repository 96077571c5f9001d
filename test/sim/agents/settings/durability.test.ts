import { describe, expect, it } from 'vitest';
import { Stage } from '../stage.ts';
import { passUntil, startAgents } from '../trial.ts';

describe('an agent that starts after a crash', () => {
  it('makes a file durable that the crashed process had renamed but not synced', async () => {
    const stage = new Stage(1, { hosts: 1 });
    await startAgents(stage, []);
    const [host] = stage.hosts;
    const { disk } = host.machine;
    disk.syncMs = 3_000;
    host
      .call('setting-set', { key: 'color', value: 'red', by: 'operator', timeoutMs: 0 })
      .catch(() => undefined);
    await passUntil(stage, () => disk.files.has('settings.json'), 20_000);
    host.crash(100);
    expect(disk.durableJson('settings.json')).toBeUndefined();
    expect(await passUntil(stage, () => host.isAwake, 20_000)).toBe(true);
    expect(disk.durableJson('settings.json')).toBeDefined();
  });
});
