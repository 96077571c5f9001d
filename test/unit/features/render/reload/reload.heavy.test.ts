import { existsSync, readdirSync } from 'node:fs';
import { beforeEach, expect, it, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { commands, host, put, run, scratch, spec, text } from '../samples.ts';

/** A program that reacts to each reload command as `reaction` says. */
const program = vi.hoisted(() => ({}) as Record<string, never>);

vi.mock('../../../../../src/features/render/reload/masters.ts', async (original) => ({
  ...(await original()),
  mastersOf: async (units) =>
    units.map((unit) => ({
      unit,
      pid: 1,
      started: '',
      workers: [program.worker],
      reloadPid: program.reloads,
    })),
  forgetInterimLoad: () => {
    program.forgotAfter = program.reloads;
  },
  isLoading: () => program.isLoading,
  isLoaded: ({ workers }) => !program.isLoading && workers[0] !== program.worker,
}));

vi.mock('../../../../../src/features/render/file/command.ts', () => ({
  runCommand: async ({ step, argv, env }) => {
    if (step === 'reload') program.full = env.REEVE_FULL_RELOAD;
    if (step === 'reload') program.old = env.REEVE_OLD && text(env.REEVE_OLD);
    if (step === 'reload' && program.reaction !== 'socket') {
      program.reloads += 1;
      program.isLoading = program.reaction === 'slow';
      if (program.reaction === 'load') program.worker += 1;
    }
    if (argv[0] === 'fail-during-load') program.isLoading = true;
    return {
      step,
      argv,
      ok: !['false', 'fail-during-load'].includes(argv[0]),
      outcome: 'exit',
      stdout: '',
      stderr: '',
      durationMs: 0,
    };
  },
}));

const files = scratch();
const RELOAD = ['runtime.sh', 'systemctl', 'reload', 'haproxy'];
const NOT_LOADED = 'ERR_RENDER_NOT_LOADED';
const LOADING = 'ERR_RENDER_LOADING';
let now = 0;
const clock = {
  ...SYSTEM_CLOCK,
  now: () => {
    now += 2_000;
    if (program.isLoading && now > program.loadsUntil) finishLoad();
    return now;
  },
};

beforeEach(() => {
  Object.assign(program, { worker: 1, reloads: 0, isLoading: false, reaction: 'drop', loadsUntil: Infinity });
  put(files.path('f'), 'server a\nserver b\n');
});

/** Returns the result, followed by the steps that ran. */
async function render(names, { verify = 'true', extra = '', shared = undefined, ...more } = {}) {
  const renderer = spec(files.path('f'), {
    commands: commands({ reload: RELOAD, verify: [verify] }),
    ...more,
  });
  const template = `${extra}{% for m in members %}\nserver {{ m.name }}\n{% endfor %}\n`;
  const result = await run(
    renderer,
    [...names].map((name, i) => host(name, i + 2)),
    template,
    { clock, shared },
  );
  return [(result.error ?? result.unloaded)?.code ?? 'ok', ...result.commands.map(({ step }) => step)];
}

const finishLoad = () => Object.assign(program, { isLoading: false, worker: program.worker + 1 });

it('keeps a dropped file, reloads once per change, and completes when new workers appear', async () => {
  expect(await render('a')).toEqual([NOT_LOADED, 'reload', 'verify']);
  expect(await render('a')).toEqual([NOT_LOADED]);
  expect(await render('ac')).toEqual([NOT_LOADED, 'reload', 'verify']);
  expect([text(files.path('f')), program.old]).toEqual(['server a\nserver c\n', 'server a\nserver b\n']);
  finishLoad();
  expect(await render('ac')).toEqual(['ok', 'verify']);
  expect(readdirSync(files.path('')).filter((name) => !name.endsWith('lock'))).toEqual(['f']);
});

it('writes a change during a slow load, and does not take the workers of that load for its own', async () => {
  program.reaction = 'slow';
  expect(await render('a')).toEqual([LOADING, 'reload']);
  expect(await render('c')).toEqual([LOADING]);
  expect(text(files.path('f'))).toBe('server c\n');
  finishLoad();
  expect(await render('c')).toEqual([LOADING, 'reload']);
  finishLoad();
  expect(await render('c')).toEqual(['ok', 'verify']);
});

it('confirms a change through the socket, and keeps the record of an earlier dropped reload', async () => {
  await render('ab', { extra: 'bind\n' });
  program.reaction = 'socket';
  expect(await render('a', { extra: 'bind\n' })).toEqual(['ok', 'reload', 'verify']);
  expect([program.old, existsSync(files.path('.f.reeve-workers'))]).toEqual([
    'bind\nserver a\nserver b\n',
    true,
  ]);
  program.reaction = 'load';
  await render('c');
  expect(existsSync(files.path('.f.reeve-workers'))).toBe(false);
});

it('rolls back and retries if verify fails', async () => {
  for (const _attempt of [1, 2])
    expect(await render('a', { verify: 'false' })).toEqual([
      'ERR_RENDER_ROLLED_BACK',
      'reload',
      'verify',
      'reload',
    ]);
  expect(text(files.path('f'))).toBe('server a\nserver b\n');
});

it('keeps waiting after the rollback of another block in the file', async () => {
  const block = (name) => ({ begin: `# BEGIN ${name}`, end: `# END ${name}` });
  await render('a', { block: block('web') });
  expect(await render('c', { block: block('api'), verify: 'false' })).toContain('ERR_RENDER_ROLLED_BACK');
  expect(await render('a', { block: block('web') })).toEqual([NOT_LOADED]);
  finishLoad();
  expect(await render('a', { block: block('web') })).toEqual(['ok', 'verify']);
});

it.each(['has ended', 'is in progress'])(
  'gives the script the version of a late load that %s',
  async (state) => {
    program.reaction = 'slow';
    await render('abc');
    if (state === 'has ended') finishLoad();
    Object.assign(program, { reaction: 'socket', loadsUntil: now + 4_000 });
    expect(await render('ab')).toEqual(['ok', 'reload', 'verify']);
    expect(program.old).toBe('server a\nserver b\nserver c\n');
  },
);

it('gives the script the running version after the rollback of another block', async () => {
  const block = (name) => ({ begin: `# BEGIN ${name}`, end: `# END ${name}` });
  await render('a', { block: block('web') });
  await render('c', { block: block('api'), verify: 'false' });
  await render('c', { block: block('api') });
  expect(program.old).toBe('server a\nserver b\n');
});

it('leaves no warning after a load whose worker was forked before the render', async () => {
  Object.assign(program, { reaction: 'socket', isLoading: true });
  expect(await render('a')).toEqual([LOADING]);
  program.isLoading = false;
  expect(await render('a')).toEqual(['ok', 'reload', 'verify']);
  expect(existsSync(files.path('.f.reeve-workers'))).toBe(false);
});

it('is not completed by a renderer of the same file that has no commands', async () => {
  await render('a');
  await render('a', { commands: commands({}) });
  expect(await render('a')).toEqual([NOT_LOADED]);
});

it('reloads again if its record is damaged', async () => {
  await render('a');
  put(files.path('.f.reeve-workers'), '{');
  expect(await render('a')).toEqual([NOT_LOADED, 'reload', 'verify']);
});

it("asks the script for a full reload if another writer's change needs the reload too", async () => {
  program.reaction = 'load';
  expect(await render('a', { shared: { needsReload: true } })).toEqual(['ok', 'reload', 'verify']);
  expect([program.full, program.old]).toEqual(['1', 'server a\nserver b\n']);
  await render('c');
  expect(program.full).toBeUndefined();
});

it('discounts an interim load only after the reload command has ended', async () => {
  await render('a');
  expect(program.forgotAfter).toBe(1);
});

it('sends the reload of a rollback even if another load does not end', async () => {
  program.reaction = 'load';
  expect(await render('a', { verify: 'fail-during-load' })).toEqual([
    'ERR_RENDER_ROLLED_BACK',
    'reload',
    'verify',
    'reload',
  ]);
});
