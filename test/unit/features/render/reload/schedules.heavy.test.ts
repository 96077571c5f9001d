import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../../src/base/random.ts';
import { OwnWrites, SharedFiles } from '../../../../../src/features/render/file/siblings.ts';
import { systemFiles } from '../../../../../src/features/render/files.ts';
import { rendererProblems } from '../../../../../src/features/render/problems.ts';
import { RendererRunner } from '../../../../../src/features/render/runner.ts';
import { compileTemplate } from '../../../../../src/features/render/template/template.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { clusterFacts } from '../../../../support/member.ts';
import { commands, host, put, scratch, spec, text } from '../samples.ts';
import { MASTER_PID, ProgramModel, pass } from './program-model.ts';

/** Real renderers with real files, against a model of the program. */

const world = vi.hoisted(() => ({}));

vi.mock('node:fs', async (original) => {
  const fs = await original();
  const polls = new Map();
  return {
    ...fs,
    readFileSync(path, ...rest) {
      const [, pid, file] = /^\/proc\/(5\d{6})\/(?:.*\/)?(\w+)$/.exec(path) ?? [];
      return pid ? world.program.proc(Number(pid), file) : fs.readFileSync(path, ...rest);
    },
    watchFile(path, { interval }, listener) {
      let last = fs.statSync(path);
      const poll = () => {
        const before = last;
        last = fs.statSync(path);
        listener(last, before);
      };
      polls.set(listener, setInterval(poll, interval));
    },
    unwatchFile: (_path, listener) => clearInterval(polls.get(listener)),
  };
});
vi.mock('../../../../../src/system/files/lock.ts', () => ({ hasFlock: () => false }));
vi.mock('../../../../../src/system/files/selinux.ts', () => ({
  copyLabel: async () => true,
  keepLabel: async () => {},
}));
vi.mock('../../../../../src/system/systemd/systemctl.ts', () => ({
  systemctl: async () => world.program.show(),
}));
vi.mock('../../../../../src/features/render/file/command.ts', () => ({
  async runCommand({ step, argv, env }) {
    const ok =
      step === 'check' ? !world.rejected.has(argv[1]) : step !== 'verify' || !world.broken.has(argv[1]);
    const ms = world.durations.get(`${step} ${argv[1]}`) ?? (step === 'check' ? 0 : ok ? 20 : 2_000);
    if (step === 'verify' && ok) world.verified.set(argv[1], linesOf(argv[1], world.program.running));
    if (step !== 'stage') await new Promise((resolve) => setTimeout(resolve, ms));
    if (step === 'reload') {
      world.reloaded.add(env.REEVE_TARGET);
      world.program.reload();
    }
    return { step, argv, ok, outcome: 'exit', stdout: '', stderr: '', durationMs: 0 };
  },
}));

const files = scratch();
const SEEDS = [1, 2, 3, 4];
const linesOf = (name, content) => content.match(new RegExp(`^server ${name} .*`, 'gm'))?.join() ?? '';

beforeEach(() => {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance', 'Date'],
  });
});
afterEach(async () => {
  await world.stop();
  vi.useRealTimers();
});

/** Starts a renderer for each letter of `layout`, which names its file. The file `x` has its own reload command. */
async function start(unit, loadMs, layout, wrapper = []) {
  const paths = [...new Set(layout)].map((file) => files.path(file));
  for (const path of paths) put(path, '');
  const read = () => paths.map(text).join('');
  const program = new ProgramModel(unit, loadMs, read);
  const specs = [...layout].map((file, at) =>
    spec(files.path(file), {
      name: `r${at}`,
      block: layout.split(file).length > 2 ? { begin: `# BEGIN ${at}`, end: `# END ${at}` } : undefined,
      commands: commands({
        check: ['check', `r${at}`],
        reload: [...wrapper, 'systemctl', file === 'x' ? 'reload-or-restart' : 'reload', unit],
        verify: ['verify', `r${at}`],
      }),
    }),
  );
  const versions = specs.map(() => 1);
  const wanted = (at) => `server r${at} 10.0.0.${versions[at]}`;
  let runners = [];
  const boot = async () => {
    const shared = {
      clock: SYSTEM_CLOCK,
      ownWrites: new OwnWrites(),
      sharedFiles: new SharedFiles(),
      env: {},
    };
    const common = {
      ...shared,
      self: () => host('me', 1),
      log() {},
      date: () => new Date(),
      spare() {},
      specs: () => specs,
    };
    runners = specs.map((one, at) => {
      const template = compileTemplate(
        't',
        `{% for m in members %}\nserver r${at} {{ m.addr }}\n{% endfor %}\n`,
      );
      const facts = () => clusterFacts([host('a', versions[at])], { exchanges: 1 });
      return new RendererRunner(
        { spec: one, template },
        { ...common, facts },
        systemFiles(async () => false),
      );
    });
    await Promise.all(runners.map((runner) => runner.start()));
  };
  const stop = () => Promise.all([...runners.map((runner) => runner.stop(0)), pass(4_000)]);
  Object.assign(world, { program, stop, broken: new Set(), verified: new Map(), reloaded: new Set() });
  Object.assign(world, { rejected: new Set(), durations: new Map() });
  const isConfirmed = (at) => runners[at].report().state === 'idle';
  const checkConfirmations = () => {
    for (const at of specs.keys())
      if (isConfirmed(at) && linesOf(`r${at}`, program.running) !== wanted(at))
        expect.fail(`'${wanted(at)}' is confirmed, but the program runs:\n${program.running}`);
  };
  const rig = {
    program,
    read,
    wanted,
    all: [...specs.keys()],
    runners: () => runners,
    run: (ms) => pass(ms, checkConfirmations),
    unconfirmed: () => rig.all.filter((at) => !isConfirmed(at)),
    restart: () => stop().then(boot),
    health: () =>
      JSON.stringify(runners.flatMap((one) => [...rendererProblems([one.report()]), ...one.loadProblems])),
    change(at, step = 1) {
      versions[at] += step;
      runners[at].wake();
    },
  };
  await boot();
  await rig.run(60_000);
  expect(rig.unconfirmed()).toEqual([]);
  program.loads.length = 0;
  world.reloaded.clear();
  return rig;
}

describe.each(['nginx', 'haproxy'])('renderers for %s', (unit) => {
  it.each(SEEDS)(
    'confirm only loaded versions, and all of them after the faults of seed %i',
    async (seed) => {
      const random = seededRandom(seed, unit);
      const pick = (items) => items[random.below(items.length)];
      const rig = await start(unit, pick([100, 2_000, 6_000]), pick(['a', 'abc', 'aab', 'aabb']));
      const { program } = rig;
      const change = () => rig.change(pick(rig.all));
      const changeAll = () => rig.all.map((at) => rig.change(at));
      const faults = [
        change,
        change,
        changeAll,
        () => program.reload(),
        () => program.restart(),
        () => Object.assign(program, { mode: pick(['loads', 'loads', 'drops', 'hangs']) }),
        () => Object.assign(world, { broken: new Set([`r${random.below(4)}`]) }),
        rig.restart,
      ];
      for (let step = 0; step < 14; step += 1) {
        await pick(faults)();
        await rig.run(pick([10, 300, 2_000, 8_000]));
      }
      world.broken.clear();
      program.mode = 'loads';
      program.restart();
      await rig.run(340_000);
      expect([rig.unconfirmed(), rig.health()]).toEqual([[], '[]']);

      program.loads.length = 0;
      changeAll();
      await rig.run(3 * program.loadMs + 2_000);
      expect(rig.unconfirmed()).toEqual([]);
      expect(program.loads.length).toBeLessThanOrEqual(rig.read().includes('BEGIN') ? 4 : 2);
      for (const at of rig.all) expect(world.verified.get(`r${at}`)).toBe(rig.wanted(at));
    },
  );

  it('write at once during a load, and share the next one', async () => {
    const rig = await start(unit, 6_000, 'abcdef');
    for (const at of rig.all) {
      rig.change(at);
      await rig.run(130);
      expect(rig.read()).toContain(rig.wanted(at));
    }
    await rig.run(6_500);
    expect(rig.unconfirmed()).toEqual([1, 2, 3, 4, 5]);
    await rig.run(6_000);
    expect([rig.unconfirmed(), rig.program.loads.length]).toEqual([[], 2]);
    for (const at of rig.all) expect(world.verified.get(`r${at}`)).toBe(rig.wanted(at));
  });

  it("run an operator's wrapper for each file", async () => {
    put(files.path('wrap.sh'), 'publish; exec "$@"');
    const rig = await start(unit, 6_000, 'abc', [files.path('wrap.sh')]);
    rig.program.reload();
    for (const at of rig.all) rig.change(at);
    await rig.run(30_000);
    expect([rig.unconfirmed(), world.reloaded.size]).toEqual([[], 3]);
  });

  it.each([
    [100, 'a'],
    [6_000, 'a'],
    [6_000, 'aa'],
  ])('back off while verify fails, with loads of %i ms and the files %s', async (loadMs, layout) => {
    const rig = await start(unit, loadMs, layout);
    const last = layout.length - 1;
    world.broken.add(`r${last}`);
    for (const at of rig.all) rig.change(at);
    await rig.run(600_000);
    expect(rig.program.loads.filter((at) => at > performance.now() - 240_000).length).toBeLessThanOrEqual(2);
    expect([rig.unconfirmed(), linesOf(`r${last}`, rig.program.running)]).toEqual([
      [last],
      `server r${last} 10.0.0.1`,
    ]);
    expect(rig.health()).toContain("'verify' command has failed");
  });

  it('do not confirm the old version if the reload after a rollback is dropped', async () => {
    const rig = await start(unit, 100, 'a');
    world.broken.add('r0');
    rig.change(0);
    await rig.run(1_000);
    rig.program.mode = 'drops';
    world.broken.clear();
    rig.change(0, -1);
    await rig.run(30_000);
    expect(rig.unconfirmed()).toEqual([0]);
  });

  it('advise a restart after a minute of a load that never ends, and continue after it', async () => {
    const rig = await start(unit, 100, 'a');
    rig.program.mode = 'hangs';
    rig.change(0);
    await rig.run(50_000);
    expect(rig.health()).not.toContain('restart');
    rig.change(0);
    await rig.run(20_000);
    expect(rig.health()).toMatch(
      new RegExp(`systemctl reload.*process ${MASTER_PID} .*systemctl restart ${unit}`),
    );
    rig.program.mode = 'loads';
    rig.program.restart();
    await rig.run(2_000);
    expect([rig.unconfirmed(), rig.health()]).toEqual([[], '[]']);
  });
});

describe('a reload command', () => {
  /** Changes the files at once. Returns the time until the first load, rounded down to 100 ms. */
  async function firstLoadMs(rig, changed = rig.all) {
    rig.program.loads.length = 0;
    const began = performance.now();
    for (const at of changed) rig.change(at);
    await rig.run(1_500);
    return Math.floor((rig.program.loads[0] - began) / 100) * 100;
  }

  it('waits until the files with the same command are written, so that one load confirms them all', async () => {
    const rig = await start('nginx', 6_000, 'abcdef');
    for (const at of rig.all) world.durations.set(`check r${at}`, 100 * at);
    expect(await firstLoadMs(rig)).toBe(500);
    await rig.run(6_000);
    expect([rig.unconfirmed(), rig.program.loads.length]).toEqual([[], 1]);
  });

  it('waits for at most a second, and the late file gets its own load', async () => {
    const rig = await start('nginx', 100, 'abc');
    world.durations.set('check r2', 5_000);
    expect([await firstLoadMs(rig), rig.unconfirmed()]).toEqual([1_000, [2]]);
    await rig.run(5_000);
    expect([rig.unconfirmed(), rig.program.loads.length]).toEqual([[], 2]);
  });

  it("stops waiting when the other file's check fails", async () => {
    const rig = await start('nginx', 100, 'ab');
    world.durations.set('check r1', 300);
    world.rejected.add('r1');
    expect([await firstLoadMs(rig), rig.unconfirmed()]).toEqual([300, [1]]);
  });

  it('stops waiting when the agent stops', async () => {
    const rig = await start('nginx', 100, 'ab');
    world.durations.set('check r1', 3_000);
    setTimeout(() => rig.runners()[0].stop(0), 300);
    expect(await firstLoadMs(rig)).toBe(300);
  });

  it.each([
    ['the renderer is alone', 'a', [0], []],
    ['the other file does not change', 'ab', [0], []],
    ['the other renderer has a different command', 'ax', [0, 1], []],
    ['the other renderer waits for the same file', 'aa', [0, 1], []],
    ["both renderers use an operator's wrapper", 'ab', [0, 1], ['publish.sh']],
  ])('does not wait if %s', async (_, layout, changed, wrapper) => {
    const rig = await start('nginx', 100, layout, wrapper);
    world.durations.set('check r1', 500);
    expect(await firstLoadMs(rig, changed)).toBe(0);
  });

  it('does not wait if the program is not running', async () => {
    const rig = await start('nginx', 100, 'ab');
    rig.program.show = () => 'MainPID=0';
    rig.run = pass;
    world.durations.set('check r1', 500);
    expect(await firstLoadMs(rig)).toBe(0);
  });

  it("does not wait for another renderer's verify", async () => {
    const rig = await start('nginx', 100, 'ab');
    world.durations.set('verify r1', 3_000);
    await firstLoadMs(rig, [1]);
    expect(await firstLoadMs(rig, [0])).toBe(0);
  });

  it("waits for another renderer's slow command, instead of failing", async () => {
    const rig = await start('nginx', 100, 'ab');
    world.durations.set('reload reload', 600);
    rig.change(0);
    await rig.run(200);
    rig.change(1);
    await rig.run(1_500);
    expect(rig.unconfirmed()).toEqual([]);
    expect(
      rig
        .runners()[1]
        .report()
        .attempts.map(({ outcome }) => outcome),
    ).not.toContain('failed');
  });

  it('that is dropped stays unconfirmed if systemd has forgotten its PID', async () => {
    const rig = await start('nginx', 100, 'a');
    Object.assign(rig.program, {
      mode: 'drops',
      show: () => `MainPID=${MASTER_PID}\nExecReload={ pid=0 }\n`,
    });
    rig.change(0);
    await rig.run(10_000);
    expect(rig.unconfirmed()).toEqual([0]);
  });

  it('does not wait for a file that was rolled back', async () => {
    const rig = await start('nginx', 100, 'ab');
    world.broken.add('r1');
    rig.change(1);
    await rig.run(2_600);
    world.durations.set('check r1', 500);
    expect(await firstLoadMs(rig)).toBe(0);
  });

  it('does not wait after a rollback', async () => {
    const rig = await start('nginx', 100, 'ab');
    world.broken.add('r0');
    world.durations.set('verify r0', 1_500).set('check r1', 3_000);
    await firstLoadMs(rig, [0]);
    expect(await firstLoadMs(rig, [1])).toBeLessThan(300);
  });
});
