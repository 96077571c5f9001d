import { beforeEach, describe, expect, it } from 'vitest';
import { GuardStateFile } from '../../../src/feature-api/guard-state.ts';
import type { RestartState } from '../../../src/system/platform/stores.ts';
import { member } from '../../support/member.ts';
import { virtualHost } from '../../support/platform.ts';

/** The fields of a member that are saved. */
const ENTRY = {
  name: 'a',
  addr: Uint8Array.of(10, 0, 0, 1),
  port: 7946,
  status: 'alive',
  tags: new Map([['role', 'web']]),
} as const;
const SPAN = { name: 'a', node: 'a', service: '', place: '10.0.0.1 7946', from: 2, until: 3, endedAt: -5 };
const SAVED = { entries: [ENTRY], alive: [SPAN], live: [SPAN], agoMs: 0 };
const STATE = { ...SAVED, entries: [member('a', ENTRY)] };

let host: ReturnType<typeof virtualHost>;
beforeEach(() => {
  host = virtualHost();
});

function start(options: { inherited?: RestartState; hasDirectory?: boolean } = {}) {
  const { clock, stores } = host.spawn(options);
  const log = { write: (_level: string, _source: string, text: string) => host.warnings.push(text) };
  return { stores, guards: new GuardStateFile({ clock, stores, log } as never, 'renderer') };
}

const store = (text: string): void =>
  host.disk.replace(new Map([['guards/renderer-lb.json', Buffer.from(text)]]));

describe('the saved state of guards', () => {
  it('is restored at the next run, with its age', async () => {
    const foreign = { target: '/etc/hosts', lines: 3 };
    start().guards.keep('lb', { ...STATE, foreign });
    await host.pass(1_000);
    expect(start().guards.restore('lb')).toMatchObject({ ...SAVED, agoMs: 1_000, foreign });
    expect([...host.disk.files.keys()]).toEqual(['guards/renderer-lb.json']);
  });

  it('does not reduce ages when the clock is set back', async () => {
    start().guards.keep('lb', STATE);
    await host.pass(10);
    host.machine.wallErrorMs = -500_000;
    expect(start().guards.restore('lb')).toMatchObject(SAVED);
  });

  it('is empty before the first success', async () => {
    start().guards.keep('lb', undefined);
    await host.pass(10);
    expect([start().guards.restore('lb'), host.warnings, host.disk.files.size]).toEqual([undefined, [], 0]);
  });

  it.each([true, false])(
    'survives a planned restart without being written (state directory: %s)',
    (hasDirectory) => {
      host.disk.isReadOnly = true;
      const { guards, stores } = start({ hasDirectory });
      guards.keep('lb', STATE);
      expect(start({ hasDirectory, inherited: stores.restartState() }).guards.restore('lb')).toMatchObject(
        SAVED,
      );
    },
  );

  it('keeps names of any spelling apart, in files of this directory', async () => {
    start().guards.keep('../x', STATE);
    await host.pass(10);
    expect([...host.disk.files.keys()]).toEqual(['guards/renderer-..%2Fx.json']);
    expect(start().guards.restore('../x')?.entries).toMatchObject([ENTRY]);
  });

  it.each(['', 'null', '[]', '{"at":"x"}', '{"at":1,"applied":[1],"seen":'])(
    'starts empty and logs it if the file is %j',
    (text) => {
      store(text);
      expect(start().guards.restore('lb')).toBeUndefined();
      expect(host.warnings[0]).toContain('guards start without the state of the previous run');
    },
  );

  it('skips entries that are not names', () => {
    store('{"at":0,"applied":["a",1],"seen":[["a"],["b",2],3]}');
    expect(start().guards.restore('lb')).toMatchObject({
      entries: [{ name: 'a', isNameOnly: true }],
      alive: [{ name: 'b', endedAt: -2 }],
    });
  });
});
