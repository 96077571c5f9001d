import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { PreviewRecord, RendererRecord, RenderRunRecord } from '../../../../src/api/renderers.ts';
import { readMembers } from '../../../../src/features/render/template/listed-members.ts';
import { ancestorVariable } from '../../../../src/system/programs/processes.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { run } from '../fake-context.ts';

vi.mock('../../../../src/system/programs/processes.ts', async (original) => ({
  ...(await original()),
  ancestorVariable: vi.fn(),
}));

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
});

/** Writes a file and returns its path. */
function file(name: string, content: string): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

const PREVIEW: PreviewRecord = {
  isPublic: true,
  target: '/etc/hosts',
  same: false,
  members: 1,
  leftOut: [{ name: 'a b', why: 'no host name' }],
  holds: [{ guard: 'settle', text: 'too early' }],
  diff: '--- /etc/hosts\n+++ /etc/hosts\n@@ -0,0 +1 @@\n+x',
};

const preview = (more: Partial<PreviewRecord>, ...words: readonly string[]) =>
  run(['render', 'hosts', '-dry-run', ...words], {
    client: { previewRenderer: async () => ({ ...PREVIEW, ...more }) },
  });

describe('render -dry-run', () => {
  it('exits with 2 when the file would change, and shows how', async () => {
    const { code, stdout } = await preview({}, '-diff');
    expect(code).toBe(2);
    expect(stdout).toBe(`${PREVIEW.diff}\n# left out "a b": no host name\n# held by settle: too early\n`);
  });

  it('exits with 0 when the file is right, and shows no difference', async () => {
    const same = { same: true, diff: '', leftOut: [], holds: [] };
    expect(await preview(same, '-diff')).toMatchObject({ code: 0, stdout: '' });
    expect((await preview(same)).stdout).toBe('hosts: /etc/hosts is up to date (1 member)\n');
  });

  it('reports when the diff is withheld from the caller', async () => {
    expect((await preview({ diff: '', leftOut: [], holds: [] }, '-diff')).stdout).toContain(
      'use the unix socket',
    );
  });

  it('exits with 1 when something is wrong', async () => {
    const client = { previewRenderer: () => Promise.reject(new Error('No renderer')) };
    const outcome = await run(['render', 'x', '-dry-run'], { client });
    expect(outcome).toMatchObject({ code: 1, stderr: 'Error querying agent: No renderer\n' });
  });

  it('prints JSON for programs', async () => {
    expect(JSON.parse((await preview({}, '--json')).stdout)).toEqual(PREVIEW);
  });
});

describe('render -dry-run -members', () => {
  const config = (target: string) =>
    file(
      'c.json',
      JSON.stringify({
        renderers: {
          r: {
            template: file('t', '{% for m in members %}\n{{ m.name }} {{ m.addr }}\n{% endfor %}\n'),
            target,
          },
        },
      }),
    );
  const MEMBERS = JSON.stringify({
    members: [
      { name: 'b', addr: '[fd00::7]:7946', port: 7946, status: 'alive', tags: { role: 'web' } },
      { name: 'a', addr: '10.0.0.1:7946', status: 'alive' },
      { name: 'c', addr: '10.0.0.3:7946', status: 'failed' },
    ],
  });

  it('contacts no agent, writes nothing, and uses the same exit codes', async () => {
    const target = join(directory, 'out');
    const words = [
      'render',
      'r',
      '-dry-run',
      '-diff',
      '-members',
      file('m', MEMBERS),
      '-config-file',
      config(target),
    ];
    const connect = () => Promise.reject(new Error('no agent was to be asked'));
    const before = await run(words, { connect });
    expect(before).toMatchObject({ code: 2, stderr: '' });
    expect(before.stdout).toContain('+a 10.0.0.1\n+b fd00::7\n');
    writeFileSync(target, 'a 10.0.0.1\nb fd00::7\n');
    expect(await run(words, { connect })).toMatchObject({ code: 0, stdout: '', stderr: '' });
  });

  it.each([
    ['no JSON', '{', 'members'],
    ['no list', '{"members":1}', "no 'members' list"],
    ['an entry without a name', '[{}]', "members[0]: 'name' must be a string"],
    ['a bad address', '[{"name":"a","addr":"x:1"}]', 'which is not an IP address'],
    ['a bad status', '[{"name":"a","addr":"","status":"up"}]', "'status' must be one of"],
    ['bad tags', '[{"name":"a","addr":"","tags":{"x":1}}]', 'object of strings'],
  ])('refuses %s', async (_what, content, expected) => {
    const words = [
      'render',
      'r',
      '-dry-run',
      '-members',
      file('members', content),
      '-config-file',
      config('/t'),
    ];
    const { code, stderr } = await run(words);
    expect([code, stderr]).toEqual([1, expect.stringContaining(expected)]);
  });

  it('reads what agents print: an empty list is null', () => {
    expect(readMembers(file('m', '{"members":null}'))).toEqual([]);
  });

  it('names the available renderers', async () => {
    const words = ['render', 'x', '-dry-run', '-members', file('m', '[]'), '-config-file', config('/t')];
    expect((await run(words)).stderr).toContain('no renderer of this name: available renderers: r');
  });
});

describe('render', () => {
  const runOf = (result: RenderRunRecord, ...words: readonly string[]) =>
    run(['render', 'hosts', ...words], { client: { runRenderer: async () => result } });
  const ATTEMPT = { at: '', durationMs: 5, reason: 'reload', outcome: 'replaced', members: 2, commands: [] };

  it('exits with 0 when the file is right', async () => {
    const outcome = await runOf({ attempt: ATTEMPT, holds: [] });
    expect(outcome).toMatchObject({ code: 0, stdout: 'hosts: replaced (2 members, 5 ms)\n' });
  });

  it('exits with 1 when it failed, with the output of the command that did', async () => {
    const check = {
      step: 'check',
      argv: ['x'],
      ok: false,
      outcome: 'exit 1',
      durationMs: 2,
      stdout: 'a\n',
      stderr: 'b\n',
    };
    const attempt = { ...ATTEMPT, outcome: 'failed', error: 'check failed', commands: [check] };
    const outcome = await runOf({ attempt, holds: [] });
    expect(outcome.code).toBe(1);
    expect(outcome.stdout).toContain('  check: exit 1 (2 ms)\n  check failed\n    | a\n    | b\n');
  });

  it('exits with 1 when a guard holds it', async () => {
    const outcome = await runOf({ holds: [{ guard: 'min_members', text: 'too few' }] });
    expect(outcome).toMatchObject({
      code: 1,
      stdout: 'hosts: a guard blocked the update, so nothing was written\n  min_members: too few\n',
    });
  });

  describe('during the startup hold', () => {
    const HELD = { holds: [{ guard: 'settle', text: 'waiting for the cluster' }] };
    const BLOCKED =
      'hosts: a guard blocked the update, so nothing was written\n  settle: waiting for the cluster\n';
    afterEach(() => void vi.useRealTimers());

    /** Runs the command against an agent whose hold ends after `holdMs`, and then gives the result `after`. */
    async function timed(
      holdMs: number,
      world: Parameters<typeof run>[1] = {},
      after: RenderRunRecord = { attempt: ATTEMPT, holds: [] },
      ...words: readonly string[]
    ) {
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
      const began = performance.now();
      const now = (): RenderRunRecord => (performance.now() - began < holdMs ? HELD : after);
      let onAsked = (): void => undefined;
      const asked = new Promise<void>((resolve) => {
        onAsked = resolve;
      });
      const runRenderer = vi.fn(async () => {
        onAsked();
        return now();
      });
      const renderers = async () => [{ name: 'hosts', holds: now().holds } as RendererRecord];
      const outcome = run(['render', 'hosts', ...words], { ...world, client: { runRenderer, renderers } });
      await asked;
      await vi.runAllTimersAsync();
      return { ...(await outcome), ms: performance.now() - began, runs: runRenderer.mock.calls.length };
    }

    it('returns as soon as the hold ends', async () => {
      const stdout = 'hosts: replaced (2 members, 5 ms)\n';
      expect(await timed(1_250)).toMatchObject({ code: 0, stdout, stderr: '', ms: 1_300, runs: 2 });
    });

    it('exits with 1 after 30 s, and prints only the result', async () => {
      expect(await timed(60_000)).toMatchObject({ code: 1, stdout: BLOCKED, stderr: '', ms: 30_000 });
    });

    it('tells a person about the wait, and keeps stdout valid JSON', async () => {
      const { stdout, stderr } = await timed(500, { screen: { showsErrors: true } }, undefined, '-json');
      expect(stderr).toMatch(/^Waiting up to 30 s.*\n$/);
      expect(JSON.parse(stdout)).toEqual({ attempt: ATTEMPT, holds: [] });
    });

    it('does not wait for another hold that follows', async () => {
      const after = { holds: [{ guard: 'min_members', text: 'too few' }] };
      expect(await timed(500, {}, after)).toMatchObject({ code: 1, ms: 500 });
    });

    it('does not wait in a script that calls it through sudo', async () => {
      vi.mocked(ancestorVariable).mockReturnValueOnce('web1');
      expect(await timed(500)).toMatchObject({ code: 1, stdout: BLOCKED, ms: 0 });
    });

    it.each(['SERF_SELF_NAME', 'REEVE_SELF_NAME'])('does not wait in a script with %s', async (key) => {
      const outcome = await timed(500, { env: { [key]: 'web1' } });
      expect(outcome).toMatchObject({ code: 1, stdout: BLOCKED, ms: 0 });
    });
  });

  it('without a name lists what there is', async () => {
    const { stdout } = await run(['render'], { client: { renderers: async () => [] } });
    expect(stdout).toContain('No renderers');
  });

  it('names a renderer that waits for its template', async () => {
    const problems = [
      { what: 'renderer', text: "the template of renderer 'peers' is missing", next: 'fix it' },
      { what: 'handler', text: 'unrelated', next: '' },
    ];
    const client = { renderers: async () => [], call: async () => ({ problems }) };
    const { stdout } = await run(['render'], { client });
    expect(stdout).toBe("The template of renderer 'peers' is missing\n  fix it\n");
  });

  it('says what a Serf agent lacks', async () => {
    const client = { runRenderer: () => Promise.reject(new Error('Unsupported command')) };
    const outcome = await run(['render', 'hosts'], { client });
    expect([outcome.code, outcome.stderr]).toEqual([1, expect.stringContaining('needs a newer reeve agent')]);
  });

  it.each([
    [['-dry-run'], 'Give the name of a renderer, or -list.'],
    [['a', 'b'], 'Too many arguments'],
    [['-list', 'a'], '-list takes no name'],
    [['a', '-diff'], '-diff and -members require -dry-run'],
  ])('refuses the arguments %j', async (words, expected) => {
    const { code, stderr } = await run(['render', ...words]);
    expect([code, stderr]).toEqual([1, expect.stringContaining(expected)]);
  });
});

describe('render -list', () => {
  const RENDERER: RendererRecord = {
    name: 'hosts',
    template: '/t',
    target: '/etc/hosts',
    block: true,
    commands: [],
    state: 'held',
    members: 2,
    generation: 3,
    leftOut: [{ name: 'x', why: 'bad' }],
    damped: ['y'],
    holds: [{ guard: 'max_removed', text: '3 of 4 members would be gone' }],
    counters: {},
    attempts: [],
  };

  it('offers no approval while the agent only waits for the cluster', async () => {
    const holds = [{ guard: 'settle', text: 'waiting for the cluster' }];
    const { stdout } = await run(['render', '-list'], {
      client: { renderers: async () => [{ ...RENDERER, holds, leftOut: [], damped: [] }] },
    });
    expect(stdout.split('\n').slice(3)).toEqual(['hosts: HELD by settle: waiting for the cluster', '']);
  });

  it('shows the status of each renderer, with problems below', async () => {
    const { code, stdout } = await run(['render', '-list'], {
      client: { renderers: async () => [RENDERER] },
    });
    expect(code).toBe(0);
    expect(stdout.split('\n')).toEqual([
      'NAME   STATE  MEMBERS    TARGET      LAST',
      'hosts  held   2 members  /etc/hosts  nothing yet',
      '',
      'hosts: HELD by max_removed: 3 of 4 members would be gone',
      "hosts: to allow this update once, run 'reeve handlers approve hosts'",
      'hosts: left out "x": bad',
      'hosts: excluded because it is flapping: "y"',
      '',
    ]);
  });

  it('moves columns that do not fit below the row on a terminal, but not in a pipe', async () => {
    const target = '/etc/haproxy/conf.d/backends-of-the-web-servers.cfg';
    const client = { renderers: async () => [{ ...RENDERER, target }] };
    const { stdout } = await run(['render', '-list'], { client, screen: { interactive: true } });
    expect(stdout).toContain(`TARGET\nhosts  held   2 members  ${target}\n    last: nothing yet\n`);
    expect((await run(['render', '-list'], { client })).stdout).toContain(`${target}  nothing yet\n`);
  });

  it('shows the end of what a failed command printed', async () => {
    const stdout = Array.from({ length: 2_000 }, (_, index) => `line ${index}\n`).join('');
    const commands = [
      { step: 'check', argv: ['x'], ok: false, outcome: 'exit 1', durationMs: 2, stdout, stderr: '' },
    ];
    const attempt = {
      at: '',
      durationMs: 5,
      reason: 'change',
      members: 2,
      outcome: 'failed',
      error: 'no',
      commands,
    };
    const shown = await run(['render', '-list'], {
      client: { renderers: async () => [{ ...RENDERER, attempts: [attempt] }] },
    });
    const printed = shown.stdout.split('\n').filter((line) => line.startsWith('    | '));
    expect([printed.length, printed.at(-1)]).toEqual([20, '    | line 1999']);
  });

  it('says what to do where there are none', async () => {
    const { stdout } = await run(['render', '-list'], { client: { renderers: async () => [] } });
    expect(stdout).toContain("add 'renderers' to the configuration");
  });
});
