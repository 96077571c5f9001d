import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterAll(stopAll);

describe('a restarted agent', () => {
  it.each([
    ['SIGKILL', '127.106.21'],
    ['SIGINT', '127.106.22'],
  ] as const)('still lists a failed member after %s', async (signal, net) => {
    const snapshot = join(folderOfTest(), 'snapshot');
    const seed = await startReeve({ name: 'seed', ip: `${net}.1` });
    const options = { name: 'watcher', ip: `${net}.2`, args: [`-snapshot=${snapshot}`, `-join=${seed.ip}`] };
    const first = await startReeve(options);
    const victim = await startReeve({
      name: 'victim',
      ip: `${net}.3`,
      args: ['-tag=role=db', `-join=${seed.ip}`],
    });
    await waitForMember(first, 'victim', 'alive');
    victim.kill('SIGKILL');
    await waitForMember(seed, 'victim', 'failed');
    await until('the snapshot', () => readFileSync(snapshot, 'utf8').includes('# failed-details:'));
    first.kill(signal);
    await first.gone;
    const second = await startReeve(options);
    await waitForMember(second, 'seed', 'alive');
    expect((await second.members()).get('victim')).toMatchObject({ status: 'failed', tags: { role: 'db' } });
  });
});

describe('join entries', () => {
  it('may have spaces around them, in the configuration and in the join command', async () => {
    const seed = await startReeve({ name: 'seed', ip: '127.106.23.1', args: ['-profile=lan'] });
    const joiner = await startReeve({
      name: 'joiner',
      ip: '127.106.23.2',
      args: ['-profile=lan', `-retry-join=${seed.ip} `],
    });
    await waitForMember(joiner, 'seed', 'alive');
    expect((await joiner.cli(['join', ` ${seed.ip} `])).code).toBe(0);
  });
});
