import { describe, expect, it, onTestFinished } from 'vitest';
import { parseState, stateJson } from '../../../../src/feature-api/guard-state.ts';
import { OwnWrites, SharedFiles } from '../../../../src/features/render/file/siblings.ts';
import { prepareRenderer } from '../../../../src/features/render/prepare.ts';
import { rendererProblems } from '../../../../src/features/render/problems.ts';
import { RendererRunner } from '../../../../src/features/render/runner.ts';
import { listedInstances } from '../../../../src/features/render/template/listed-instances.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { clusterFacts } from '../../../support/member.ts';
import { commands, host, put, scratch, sh, spec, text, withoutPolling } from './samples.ts';

const files = scratch();
withoutPolling();

const names = (list) => `{% for m in ${list} %}{{ m.name }} {{ m.addr }}:80\n{% endfor %}`;
const SWITCH = `{% assign active = members | only_active: "color", settings.color %}${names('active')}`;
const web = (name, last, tags = {}) =>
  host(name, last, { role: 'web', color: name.replace(/\d/, ''), ...tags });
const FLEET = [web('blue1', 2), web('blue2', 3), web('green1', 4)];

async function balancer({
  template = SWITCH,
  members = FLEET,
  color = 'blue',
  filter = {},
  more = {},
  saved,
  services,
}) {
  put(files.path('t'), template);
  const state = { members, settings: { color, note: '' }, saved, history: [] };
  const base = spec(files.path('f'), {
    template: files.path('t'),
    tagPatterns: new Map([['role', 'web']]),
    ...more,
  });
  const selection = viewFilter({ tags: base.tagPatterns, service: 'in', ...filter });
  const refuse = ({ tags }) => (tags.has('port') ? 'its port is invalid' : undefined);
  const guards = { ...base.policy.guards, requireQuorum: 0.75 };
  const policy = { ...base.policy, guards, filter: { ...selection, refuse } };
  const runner = new RendererRunner(await prepareRenderer({ ...base, policy, namePattern: filter.name }), {
    self: () => host('me', 1),
    clock: SYSTEM_CLOCK,
    facts: () =>
      clusterFacts([host('me', 1), ...state.members], {
        settings: { values: new Map(Object.entries(state.settings)), isAwaited: () => false },
        services,
      }),
    isStaying: () => true,
    log: () => undefined,
    date: () => new Date(),
    specs: () => [],
    ownWrites: new OwnWrites(),
    sharedFiles: new SharedFiles(),
    spare: () => undefined,
    env: { PATH: process.env['PATH'] ?? '' },
    memory: { restore: () => saved, keep: (_name, one) => Object.assign(state, { saved: one }) },
    recorder: { begin: ({ about }) => ({ saved: void state.history.push(about), end() {} }) },
  });
  onTestFinished(() => runner.stop(0));
  await runner.start();
  const render = async (settings = {}) => {
    Object.assign(state.settings, settings);
    return (await runner.renderNow())?.error ?? String(text(base.target).match(/^\S+/gm));
  };
  await render();
  const fail = (...lost) => {
    state.members = state.members.map((one) =>
      lost.includes(one.name) ? { ...one, status: 'failed' } : one,
    );
    return render();
  };
  const restart = async () => {
    await runner.stop(0);
    const saved = parseState(JSON.parse(JSON.stringify(stateJson(state.saved, 0))), 0);
    return balancer({ template, members: state.members, color: state.settings.color, saved });
  };
  const why = (name) => runner.listing(state.members.find((one) => one.name === name));
  return { runner, state, render, fail, restart, why };
}

describe('a switch', () => {
  it('to servers that only a guard keeps is refused, also after a restart, until one of them returns', async () => {
    const first = await balancer({ color: 'green' });
    await first.fail('blue1', 'blue2');
    expect(await first.render({ color: 'blue' })).toContain('no live member or instance has color="blue"');
    await expect(first.runner.preview()).rejects.toThrow('no live member');
    expect(await first.fail('green1')).toContain('no live member');
    first.state.members = [...first.state.members.slice(0, 2), FLEET[2]];
    await first.render();
    const { runner, state, render } = await first.restart();
    expect(runner.report()).toMatchObject({ members: 1 });
    expect(await render()).toMatch(/no (live|listed) member/);
    expect(text(files.path('f'))).toMatch(/^green1 \S+\n$/);
    state.members = [FLEET[0], ...state.members.slice(1)];
    runner.wake();
    await expect.poll(() => text(files.path('f'))).toContain('blue1');
  });

  it('keeps a failed active colour listed, also after a restart and a change of another setting', async () => {
    const first = await balancer({ template: `{% assign unused = settings.note %}${SWITCH}` });
    expect(await first.fail('blue1', 'blue2')).toBe('blue1,blue2');
    expect(await first.render({ note: '1' })).toBe('blue1,blue2');
    expect(await (await first.restart()).render()).toBe('blue1,blue2');
  });

  it('works while a guard keeps a part of the new colour', async () => {
    const { runner, fail, render } = await balancer({
      color: 'green',
      members: [...FLEET, web('blue3', 5), web('blue4', 6)],
    });
    await fail('blue1', 'blue2', 'blue3');
    expect(runner.report().holds).not.toEqual([]);
    expect(await render({ color: 'blue' })).toBe('blue1,blue2,blue3,blue4');
  });

  it('is not refused for a service that has lost both colours, but for one that would lose a live server', async () => {
    const { fail, render } = await balancer({
      template: `{% for s in services %}{% assign active = s.instances | only_active: "color", settings.color %}{% for i in active %}{{ i.node }} {{ i.address }}\n{% endfor %}{% endfor %}`,
      members: [...FLEET, web('blue3', 5, { role: 'report' }), web('green2', 6, { role: 'report' })],
      filter: { provides: '*', tags: new Map() },
      services: { ...listedInstances([], Error), pending: () => [] },
    });
    await fail('blue3', 'green2');
    expect(await render({ color: 'green' })).toBe('green2,green1');
    await fail('blue1', 'blue2');
    expect(await render({ color: 'blue' })).toContain('no live member');
  });

  it('leaves the idle servers out of the counts, the history and the kept servers', async () => {
    const { runner, state, fail, render } = await balancer({});
    await render({ color: 'green' });
    expect(state.history).toContainEqual(
      expect.stringMatching(/^render 1 member,.*: \+green1 -blue1 -blue2$/),
    );
    await fail('blue1', 'blue2');
    const report = runner.report();
    expect([report.members, report.attempts.at(-1).members, (await runner.preview()).members]).toEqual([
      1, 1, 1,
    ]);
    expect(rendererProblems([report]).map(({ text }) => text)).toEqual([expect.not.stringContaining('blue')]);
  });

  it('adds no line to the dry run of a file that is up to date', async () => {
    const { runner } = await balancer({});
    expect(await runner.preview()).toMatchObject({ same: true, diff: '', leftOut: [] });
  });

  it('counts an idle server that the template lists as a backup', async () => {
    const { runner, why } = await balancer({ template: SWITCH + names('members') });
    expect([runner.report().members, why('green1').listed]).toEqual([3, true]);
  });
});

describe("a balancer's answer about a member", () => {
  it.each([
    [{ role: 'db' }, {}, 'it has the tag role=db, and the filter requires role=web'],
    [{}, { name: 'blue[12]' }, "the filter requires a name that matches 'blue[12]'"],
    [{ color: 'green' }, {}, 'it is idle, because the switch selects color=blue'],
    [{ port: 'x' }, {}, 'its port is invalid'],
    [{ maint: 'patching' }, {}, 'in maintenance: patching'],
    [{ health: 'failing' }, {}, 'its checks fail'],
  ])('with the tags %j and the filter %j is: %s', async (tags, filter, reason) => {
    const { why } = await balancer({ members: [...FLEET, web('blue3', 5, tags)], filter });
    const where = `${files.path('f')} (renderer 'hosts')`;
    expect(why('blue3')).toMatchObject({
      listed: false,
      text: `blue3 is not listed in ${where}: ${reason}.`,
    });
    expect(why('blue1')).toMatchObject({ listed: true, text: `blue1 is listed in ${where}.` });
  });

  it('names a failed render, until a render succeeds', async () => {
    const broken = files.path('broken');
    const { state, render, why } = await balancer({
      more: { commands: commands({ check: sh(`test ! -e ${broken}`) }) },
    });
    put(broken, '');
    state.members = [...FLEET, web('blue3', 5)];
    await render();
    expect(why('blue3')).toMatchObject({
      listed: false,
      text: expect.stringContaining('failed in its check command'),
      next: expect.stringContaining('render -list'),
    });
    expect(why('blue1').text).toMatch(/is listed .*, but the last render has failed/);
    state.members = FLEET;
    await render();
    expect(why('blue1').next).toBeUndefined();
  });

  it('names the guard that keeps a failed member', async () => {
    const { fail, why } = await balancer({});
    await fail('blue1', 'blue2');
    expect(why('blue1').text).toMatch(/is listed .*, but its status is failed; only a guard keeps it/);
  });

  it('names the hold that blocks the first render', async () => {
    put(files.path('f'), 'old\n');
    const { runner } = await balancer({ members: [] });
    expect(runner.listing(FLEET[0])).toMatchObject({
      listed: null,
      text: expect.stringContaining('a hold blocks'),
    });
  });

  it("reports a static line with the member's address or name, only in the renderer's own backend", async () => {
    const block = { begin: '# BEGIN reeve app', end: '# END reeve app', comment: '#', missing: 'adopt it' };
    const lines = [
      'backend app',
      block.begin,
      block.end,
      'server old 10.0.0.7:80',
      'server db2 192.0.2.9:80',
      'backend api',
      'server api1 10.0.0.8:80',
    ];
    put(files.path('f'), `${lines.join('\n')}\n`);
    const { why } = await balancer({
      template: names('members'),
      members: [...FLEET, host('db1', 7), host('api1', 8), host('db2', 9)],
      more: { block, vars: new Map(Object.entries({ adopted: 'haproxy', backend: 'app', port: '80' })) },
    });
    expect(why('db1').text).toContain('db1 may have a static line, but reeve does not list it');
    expect(why('db2').text).toContain('db2 may have a static line');
    expect(why('api1').text).toContain('api1 is not listed');
  });

  it('does not claim a member that the template omits', async () => {
    const { why } = await balancer({
      template: `{% assign some = members | with_tag: "color", "blue" %}${names('some')}`,
    });
    expect(why('green1')).toMatchObject({ listed: null, text: expect.stringContaining('may not be listed') });
  });

  it('does not deny a member that the template lists by the address in a tag', async () => {
    const members = [web('blue1', 2, { lan: '10.9.0.2' })];
    const { why } = await balancer({
      template: '{% for m in members %}{{ m.tags.lan }}{% endfor %}',
      members,
    });
    expect(why('blue1').listed).toBeNull();
  });

  it.each(['', ':80', '.example.net:80'])('finds a backup that is listed as NAME%s', async (suffix) => {
    const lines = (list) => `{% for m in ${list} %}{{ m.name }}${suffix}\n{% endfor %}`;
    const { runner, why } = await balancer({
      template: `{% assign active = members | only_active: "color", settings.color %}
        {% assign backups = members | with_tag: "color", "green" %}${lines('active')}${lines('backups')}`,
    });
    expect(why('green1').listed).toBe(true);
    expect(runner.report()).toMatchObject({ members: 3, leftOut: [] });
  });

  it('does not call a backup idle that is listed by the address in a tag', async () => {
    const { runner, why } = await balancer({
      members: [web('blue1', 2, { lan: '10.9.0.2' }), web('green1', 4, { lan: '10.9.0.4' })],
      template: `{% assign active = members | only_active: "color", settings.color %}
        {% for m in members %}{{ m.tags.lan }}\n{% endfor %}`,
    });
    expect(why('green1').listed).toBeNull();
    expect(runner.report()).toMatchObject({ members: 2, leftOut: [] });
  });

  it('does not take a backend for the idle member of the same name', async () => {
    const { why } = await balancer({ template: `backend green1\n${SWITCH}` });
    expect(why('green1')).toMatchObject({ listed: false, text: expect.stringContaining('it is idle') });
  });

  it('does not claim a drained member that only a comment names', async () => {
    const members = [...FLEET, web('blue3', 5, { maint: 'patching' })];
    const { why } = await balancer({ template: `# blue3 is new\n${names('members')}`, members });
    expect(why('blue3')).toMatchObject({ listed: false, text: expect.stringContaining('in maintenance') });
  });

  it.each([
    ['api', "does not provide the service 'api'"],
    ['*', 'provides no service'],
  ])('with members.provides %s is that it %s', async (provides, reason) => {
    const instances = [{ node: 'blue1', name: 'api', port: 80, status: 'passing' }];
    const services = { ...listedInstances(instances, Error), pending: () => [] };
    const [members, filter] = [[FLEET[0], host('blue2', 3)], { provides, tags: new Map() }];
    const { why } = await balancer({ template: names('members'), members, filter, services });
    expect(why('blue2')).toMatchObject({ listed: false, text: expect.stringContaining(reason) });
    expect(why('blue1').text).toContain('blue1/api');
  });

  it('is absent for a file with every member', async () => {
    const { why } = await balancer({
      template: names('members'),
      filter: { tags: new Map(), service: 'any' },
    });
    expect(why('blue1')).toBeUndefined();
  });
});
