import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { LOADER } from '../../../../src/cli/commands/recipe/loader.ts';
import { warnOfUnlisted } from '../../../../src/cli/commands/recipe/unlisted.ts';
import { recipeDirectory } from '../../../../src/cli/entry.ts';
import { serverOf } from '../../../../src/features/render/adopted/servers.ts';
import { Adoption } from '../../../../src/features/render/adoption.ts';
import { compose } from '../../../../src/features/render/file/compose.ts';
import type { RendererSpec } from '../../../../src/features/render/spec.ts';
import { listedInstances } from '../../../../src/features/render/template/listed-instances.ts';
import { placeholderMember } from '../../../../src/features/render/template/listed-members.ts';
import { compileTemplate } from '../../../../src/features/render/template/template.ts';
import { planAdoption } from '../../../../src/recipes/adopt/adopt.ts';
import { findRecipe } from '../../../../src/recipes/find.ts';
import { fragmentOf } from '../../../../src/recipes/options.ts';
import { templateText } from '../../../../src/recipes/run-fixture.ts';
import { select } from '../../../../src/view-policy/view.ts';
import { folderOfTest } from '../../../support/folder.ts';

const [BEGIN, END] = ['# BEGIN reeve lb', '# END reeve lb'];
const [ONE, TWO] = ['10.0.0.1:81', '10.0.0.2:81'];
const self = placeholderMember('lb');
const services = listedInstances([], (why) => new Error(why) as never);
const web = (number: number) =>
  ({
    ...placeholderMember(`web${number}`),
    addr: Uint8Array.of(10, 0, 0, number),
    status: 'alive',
    tags: new Map([['role', 'web']]),
  }) as const;

type Kind = { program: 'haproxy' | 'nginx'; provides: string; newline: string };

/** A load balancer's file, and the parts of the agent that render it. */
class Site {
  members = [web(1)];
  now = 0;
  readsAfterRender = true;
  spec!: RendererSpec;
  adoption!: Adoption;
  readonly log: string[] = [];
  readonly #path = join(folderOfTest(), 'lb.conf');
  readonly #kind: Kind;
  #learned: Map<string, string> | undefined;

  constructor(kind: Kind, ...lines: string[]) {
    this.#kind = kind;
    this.write(...lines);
    this.restart();
  }

  get text(): string {
    return readFileSync(this.#path, 'latin1');
  }

  /** The markers and the servers' addresses, in the order of the file. */
  get layout(): unknown {
    return this.text.match(/# \w+ reeve lb|\S+:8\d/g);
  }

  write(...lines: string[]): void {
    const isNginx = this.#kind.program === 'nginx';
    const server = (line: string, index: number) =>
      isNginx ? `server ${line};` : `server s${index} ${line}`;
    const body = lines.map((line, index) => (line.includes(':') ? server(line, index) : line));
    const all = isNginx ? ['upstream app {', ...body, '}'] : ['backend app', ...body];
    writeFileSync(this.#path, all.join(this.#kind.newline));
  }

  restart(): void {
    const context = {
      facts: () => ({ members: this.members, services }) as never,
      self: () => self,
      date: () => new Date(this.now),
      log: (_level: string, text: string) => this.log.push(text),
    };
    this.adoption = new Adoption(() => this.spec, context, this.adoption?.state);
  }

  async add(): Promise<this> {
    const { program, provides } = this.#kind;
    const values = new Map([['target', this.#path]]);
    if (provides !== '') values.set('provides', provides);
    const plan = await planAdoption({
      program,
      name: 'lb',
      path: this.#path,
      text: this.text,
      section: 'app',
      chosen: values,
      earlier: this.#learned,
      candidates: async () =>
        this.members.map((one) => ({ ...serverOf(one), isAlive: true, isLocal: one.name === 'lb' })),
      resolve: async () => ['10.0.0.2'],
    });
    writeFileSync(this.#path, plan!.text);
    this.#learned = new Map(Object.entries({ ...plan!.vars, missing: 'add again' }));
    const recipe = findRecipe(recipeDirectory(), program);
    const choice = { values, tags: undefined, learned: this.#learned };
    const spec = LOADER.renderer(fragmentOf({ recipe, name: 'lb', directory: '/etc/reeve', choice }), 'lb');
    this.spec = { ...spec, template: `${this.#path}.liquid` };
    writeFileSync(this.spec.template, templateText(recipe));
    await this.render();
    return this;
  }

  /** Renders the file, and resolves with the warnings that `health` would report. */
  async render(...numbers: number[]): Promise<string> {
    if (numbers.length > 0) this.members = numbers.map(web);
    const { done } = await this.adoption.beginRender();
    const { bytes, block } = compose({
      spec: { ...this.spec, vars: this.adoption.vars },
      template: compileTemplate('lb', readFileSync(this.spec.template, 'utf8')),
      self,
      members: select(this.members, this.spec.policy.filter, 'lb', services).members,
      present: readFileSync(this.#path),
      onBlock: (inside, next) => this.adoption.replacing(inside, next),
    });
    writeFileSync(this.#path, bytes);
    done(block!.content);
    if (this.readsAfterRender) await this.adoption.refresh();
    return this.adoption
      .problems()
      .map(({ text, next }) => `${text}: ${next}`)
      .join('\n');
  }
}

describe.each<Kind>([
  { program: 'haproxy', provides: '', newline: '\r\n' },
  { program: 'haproxy', provides: 'web', newline: '\n' },
  { program: 'nginx', provides: '', newline: '\n' },
  { program: 'nginx', provides: 'web', newline: '\r\n' },
])('an adopted file with %j', (kind) => {
  test('refuses to drain a host whose agent started after the adoption, until its line is adopted', async () => {
    const site = await new Site(kind, 'alias:81', ONE).add();
    expect(await site.render(1, 2)).toMatch(/got an agent.*web2.*add again/);
    expect(site.layout).toEqual(['alias:81', BEGIN, ONE, END]);
    expect(site.adoption.refusal(web(2))).toContain('add again');
    await site.add();
    expect(site.layout).toEqual([BEGIN, ONE, TWO, END]);
    expect([await site.render(), site.adoption.refusal(web(2))]).toEqual(['', undefined]);
  });

  test.each([
    [['127.0.0.1:81'], [BEGIN, ONE, END, '127.0.0.1:81'], true],
    [[TWO, '[::1]:81'], [BEGIN, TWO, ONE, END, '[::1]:81'], true],
    [['127.0.0.1:81 backup'], [BEGIN, TWO, ONE, END, '127.0.0.1:81'], false],
    [
      [`127.0.0.1:81 ${kind.program === 'haproxy' ? 'weight 0' : 'down'}`],
      [BEGIN, TWO, ONE, END, '127.0.0.1:81'],
      false,
    ],
    [['127.0.0.1:82'], [BEGIN, TWO, ONE, END, '127.0.0.1:82'], false],
  ])('lists and drains a balancer that has the lines %j', async (lines, layout, isRefused) => {
    const site = new Site(kind, ONE, ...lines);
    const lb = { ...web(2), name: 'lb' };
    site.members.push(lb);
    await (await site.add()).add();
    expect([await site.render(), site.layout]).toEqual(['', layout]);
    expect([site.adoption.refusal(lb) !== undefined, site.adoption.refusal(web(1))]).toEqual([
      isRefused,
      undefined,
    ]);
    site.write(BEGIN, END);
    await site.render();
    expect([site.layout, site.adoption.refusal(lb)]).toEqual([[BEGIN, TWO, ONE, END], undefined]);
  });

  test("leaves a member's line outside the markers, and reloads when that line is deleted", async () => {
    const site = new Site(kind, BEGIN, ONE, END, TWO);
    site.members.push(web(2));
    await (await site.add()).add();
    expect([await site.render(), site.layout]).toEqual(['', [BEGIN, ONE, END, TWO]]);
    expect(site.adoption.refusal(web(2))).toContain('delete that line');
    site.write(BEGIN, ONE, END);
    expect((await site.adoption.beginRender()).needsReload).toBe(true);
    expect(site.adoption.awaitsRender(web(2))).toBe(true);
    await site.render();
    expect([site.adoption.awaitsRender(web(2)), site.layout]).toEqual([false, [BEGIN, ONE, TWO, END]]);
  });

  test('allows the drain of a backup server with a warning, unless release 0.5.0 adopted the file', async () => {
    const site = await new Site(kind, ONE, `${TWO} backup`).add();
    expect([await site.render(1, 2), site.layout]).toEqual(['', [BEGIN, ONE, END, TWO]]);
    expect(site.adoption.refusal(web(2))).toBeUndefined();
    expect(site.adoption.backupWarning(web(2))).toContain(TWO);
    site.spec = { ...site.spec, vars: new Map([...site.spec.vars].filter(([key]) => key !== 'resolved')) };
    expect(site.adoption.refusal(web(2))).toContain('add again');
  });

  test('keeps a marked line until it has matched a member once', async () => {
    const template = [BEGIN, ONE, TWO, END];
    const site = await new Site(kind, ...template).add();
    expect(site.layout).toEqual([BEGIN, ONE, END, TWO]);
    site.write(...template);
    expect(await site.render()).toContain(`match no member: ${TWO}`);
    expect(site.layout).toEqual(template);
    expect([await site.render(1, 2), site.layout]).toEqual(['', template]);
    site.restart();
    site.write(...template);
    expect([await site.render(1), site.layout]).toEqual(['', [BEGIN, ONE, END]]);
  });

  test('removes a member that got its agent after its static line was deleted', async () => {
    const site = await new Site(kind, ONE, TWO).add();
    site.write(BEGIN, ONE, END);
    site.readsAfterRender = false;
    await site.render(1, 2);
    await site.render(1);
    expect(site.layout).toEqual([BEGIN, ONE, END]);
  });

  test.each([
    ['static', [BEGIN, ONE, END, '10.0.0.2:82']],
    ['marked', [BEGIN, ONE, '10.0.0.2:82', END]],
  ])('refuses a drain until a %s line with another port is deleted, and then reloads', async (_, lines) => {
    const site = await new Site(kind, ...lines).add();
    site.write(...lines);
    await site.render(1, 2);
    expect(site.adoption.refusal(web(2))).toContain('delete that line');
    expect((await site.adoption.beginRender()).needsReload).toBe(false);
    site.write(BEGIN, ONE, TWO, END);
    expect((await site.adoption.beginRender()).needsReload).toBe(true);
    expect(site.adoption.refusal(web(2))).toBeUndefined();
  });

  test.each([
    ['10.0.0.1:82', '-set port=82'],
    [`${ONE} backup`, /reeve maint on.*outside the markers$/],
    [`${ONE} check`, '-set server=check'],
    ['retries 3;', 'outside the markers'],
  ])('logs the discarded line %s, and warns for an hour', async (line, fix) => {
    const site = await new Site(kind, ONE).add();
    site.write(BEGIN, line, END);
    await site.render();
    site.restart();
    expect(await site.render()).toMatch(fix);
    expect(site.log).toEqual([expect.stringContaining(line)]);
    site.now += 3_600_000;
    expect(await site.render()).toBe('');
  });

  test('prints the line of an absent member when the adoption ends', async () => {
    const { spec } = await new Site(kind, ONE).add();
    const members = [web(1), { ...web(2), status: 'left' } as const];
    const lines: string[] = [];
    const context = { env: {}, screen: {}, out: { error: (line: string) => lines.push(line) } };
    await warnOfUnlisted(spec, { self, members, services }, context);
    expect(lines.slice(1)).toEqual([expect.stringMatching(/server .*10.0.0.2:81;? # web2/)]);
  });
});

test.each([
  [1, 10],
  [10, 1],
])('the static line of web%i prevents its own drain, but not the drain of web%i', async (own, other) => {
  const site = await new Site({ program: 'haproxy', provides: '', newline: '\n' }, ONE).add();
  // The address belongs to no member, so only the name connects the line with a host.
  writeFileSync(site.spec.target, `${site.text}\nserver web${own} 192.0.2.1:81\n`);
  await site.render(1, 10);
  expect(site.adoption.refusal(web(own))).toContain('192.0.2.1:81');
  expect(site.adoption.refusal(web(other))).toBeUndefined();
});
