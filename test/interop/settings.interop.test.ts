import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import type { StateInput } from '../../src/api/state-input.ts';
import {
  type Daemon,
  LAN,
  LATE_PROBE,
  startReeve,
  startSerf,
  stopAll,
  waitForMember,
} from '../support/agents.ts';
import { folderOfTest } from '../support/folder.ts';
import { until } from '../support/until.ts';
import { complaints, describeMixed, succeed } from './mixed.ts';

const GROUP = 33;

afterEach(stopAll);

describeMixed('cluster settings', (real) => {
  it('reach members that join or return before their handlers run, and leave Serf undisturbed', async () => {
    const folder = folderOfTest();
    const ip = (host: number): string => real.ip(GROUP, host);
    const start = (name: string, host: number, seed: Daemon, handler: object = {}): Promise<Daemon> => {
      const run = `cat >> ${join(folder, `${name}.runs`)}`;
      const handlers = { h: { kind: 'state', run, members: { self: 'only' }, ...handler } };
      const file = join(folder, `${name}.json`);
      writeFileSync(file, JSON.stringify({ state_dir: join(folder, name), handlers }));
      return startReeve({ name, ip: ip(host), args: [LAN, `-config-file=${file}`, `-join=${seed.ip}`] });
    };
    /** The settings that each run of a member's handler has received. */
    const received = (name: string): StateInput['settings'][] =>
      readFileSync(join(folder, `${name}.runs`), 'utf8')
        .trim()
        .split('\n')
        .map((line) => (JSON.parse(line) as StateInput).settings);
    const runs = (name: string, count: number) =>
      until(`run ${count} on ${name}`, () => received(name).length >= count && received(name));

    const serf = await startSerf({ name: 'serf', ip: ip(1), binary: real.binary, args: [LAN] });
    const a = await start('a', 2, serf);
    expect(await runs('a', 1)).toEqual([{}]);
    expect(existsSync(join(folder, 'a/settings.json'))).toBe(false);
    await succeed(a, 'setting', 'set', 'old', 'line 1\nline 2');
    await succeed(a, 'setting', 'set', 'color', 'blue');

    // Serf cannot announce the settings to b, and a announces the settings to c.
    const [b, c] = await Promise.all([start('b', 3, serf, { settings: ['color'] }), start('c', 4, a)]);
    expect(await runs('b', 1)).toEqual([{ color: 'blue' }]);
    expect(await runs('c', 1)).toEqual([{ color: 'blue', old: 'line 1\nline 2' }]);

    await waitForMember(b, 'c', 'alive');
    c.kill('SIGKILL');
    await c.gone;
    const deleted = await b.cli(['setting', 'delete', 'old', '-timeout=300ms', '-json']);
    expect(JSON.parse(deleted.stdout).missing).toContainEqual({
      node: 'c',
      reason: expect.stringMatching(/^(?:unconfirmed|failed)$/),
    });
    await b.cli(['setting', 'set', 'color', 'green', '-timeout=300ms']);
    expect(await runs('b', 2)).toEqual([{ color: 'blue' }, { color: 'green' }]);
    // The returning member may fetch the settings from a, and the write has waited only briefly for a.
    await until('the new color on a', () => received('a').at(-1)?.['color'] === 'green');

    const returned = await start('c', 4, serf);
    expect((await runs('c', 2))[1]).toEqual({ color: 'green' });
    await Promise.all(['a', 'b'].map((name) => waitForMember(returned, name, 'alive')));
    expect(
      JSON.parse(await succeed(returned, 'setting', 'set', 'version', 'v42', '-timeout=30s', '-json')),
    ).toEqual({
      key: 'version',
      value: 'v42',
      members: 4,
      confirmed: 3,
      missing: [{ node: 'serf', reason: 'unsupported' }],
      warnings: [],
    });
    expect(await succeed(a, 'setting', 'get', 'version')).toMatch(/^v42\n?$/);
    expect(await succeed(a, 'setting', 'list')).toMatch(
      /^color +green +.+ at b +.+\nversion +v42 +.+ at c /m,
    );
    expect(await a.cli(['setting', 'get', 'old'])).toMatchObject({ code: 1, stdout: '' });

    // Killing c may make Serf log failed probes and connections, which have nothing to do with the settings.
    const others = complaints(serf).filter((line) => !line.includes(ip(4)) && !/\bc\b/.test(line));
    expect(others.filter((line) => !LATE_PROBE.test(line))).toEqual([]);
    expect(serf.logs()).not.toMatch(/EventMemberUpdate|Received event: (?:user|query)/);
  }, 90_000);
});
