import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { HostNames } from '../../../../src/features/render/host-names.ts';
import { learnAliases, uncoveredFor } from '../../../../src/features/render/uncovered.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { until } from '../../../support/until.ts';
import { host } from './samples.ts';

const masters = vi.hoisted(() => [] as { pid: number; title: string }[]);
vi.mock(import('../../../../src/features/render/reload/stray-nginx.ts'), async (original) => ({
  ...(await original()),
  nginxMasters: () => masters,
  hostProcesses: () => [],
}));

const MARKERS = '# BEGIN reeve web\n# END reeve web\n';
const WEB1 = host('web1', 2, { role: 'web', maint: 'on' });
const MEMBERS = [host('lb', 1), WEB1, host('web2', 3, { role: 'web' })];
const PAIR = 'server 10.0.0.2; server 10.0.0.3;';
const site = (name: string, servers = PAIR) =>
  `upstream ${name} {\n${servers}\n}\nserver { location / { proxy_pass http://${name}; } }\n`;

let folder: string;
beforeEach(() => {
  folder = realpathSync(folderOfTest());
  masters.length = 0;
});

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

const renderer = (name: string, file: string, vars: object, more = {}) => ({
  name,
  target: join(folder, file),
  template: '/etc/reeve/web.liquid',
  block: 'adopted' in vars ? {} : undefined,
  vars: new Map(Object.entries(vars)),
  commands: {},
  policy: { filter: viewFilter({ tags: new Map([['role', 'web']]), service: 'in' }) },
  ...more,
});
const adopted = (more = {}) => renderer('web', 'sites/web', { adopted: 'web', upstream: 'web' }, more);

async function refusalOf(specs, hostNames?: HostNames): Promise<string | undefined> {
  const context = {
    self: () => MEMBERS[0],
    facts: () => ({ members: MEMBERS }),
    specs: () => specs,
    hostNames,
  };
  return (await uncoveredFor(WEB1, specs[0], context)).refusal?.replaceAll(folder, '');
}

describe('a drain behind nginx', () => {
  beforeEach(() => write({ 'nginx.conf': 'http { include sites/*; }', 'sites/web': site('web', MARKERS) }));
  const run = () => masters.push({ pid: 0, title: `nginx: master process nginx -c ${folder}/nginx.conf` });

  it('is refused for a pool in another file, and names the file behind the symlink', async () => {
    write({ 'available/api': site('api') });
    expect(await refusalOf([adopted()])).toBeUndefined();
    symlinkSync('../available/api', join(folder, 'sites/api'));
    expect(await refusalOf([adopted()])).toMatch(
      /'upstream api' in \/available\/api .*-target \/available\/api /,
    );
  });

  it('is refused for a pool whose servers are in an included file', async () => {
    write({ 'sites/api': site('api', 'include servers;'), servers: PAIR });
    expect(await refusalOf([adopted()])).toContain("'upstream api' in /sites/api");
  });

  it('searches the other files for a generated upstream too, and accepts one that reeve generates', async () => {
    write({ 'sites/web': site('web', 'server 10.0.0.3;'), 'sites/api': site('api') });
    const [web, api] = ['web', 'api'].map((name) => renderer(name, `sites/${name}`, { upstream: name }));
    expect(await refusalOf([web])).toContain("'upstream api'");
    expect(await refusalOf([web, api])).toBeUndefined();
  });

  it.each([
    ['a site that only this host serves', site('admin', 'server 10.0.0.2;')],
    ['an unused upstream', `upstream old { ${PAIR} }`],
    ['a file that includes itself', 'include sites/other;'],
  ])('is confirmed beside %s', async (_what, text) => {
    write({ 'sites/other': text });
    run();
    expect(await refusalOf([adopted()])).toBeUndefined();
  });

  it("is refused until the running nginx loads the renderer's file", async () => {
    write({ 'nginx.conf': `http { ${site('web')} }` });
    expect(await refusalOf([adopted()])).toBeUndefined();
    run();
    expect(await refusalOf([adopted()])).toMatch(/does not load \/sites\/web;.*-target \/nginx.conf$/);
    write({ 'nginx.conf': 'http { include sites/web; }' });
    expect(await refusalOf([adopted()])).toBeUndefined();
  });

  it("ignores an nginx outside the renderer's unit", async () => {
    write({ 'nginx.conf': 'http {}' });
    run();
    const commands = { reload: ['systemctl', 'reload', 'nginx'] };
    expect(await refusalOf([adopted({ commands })])).toBeUndefined();
  });

  it('recognises an alias once it is resolved, and does not wait for a lookup', async () => {
    write({
      'sites/api': site('api', 'server gone.test; server app.test; server 10.0.0.3; server hung.test;'),
    });
    const asked: string[] = [];
    const hostNames = new HostNames({ now: () => 0 }, async (name) => {
      asked.push(name);
      if (name === 'gone.test') throw new Error('no such name');
      return name === 'app.test' ? ['10.0.0.2'] : new Promise(() => {});
    });
    expect(await refusalOf([adopted()], hostNames)).toBeUndefined();
    await learnAliases(adopted(), { hostNames });
    await until(() => asked.length === 3);
    expect(await refusalOf([adopted()], hostNames)).toContain("'upstream api'");
  });
});

it('a drain behind HAProxy is refused for a pool in another of its -f files', async () => {
  const pool = 'backend api\n server a 10.0.0.2:81\n server b 10.0.0.3:81\n';
  write({ 'main.cfg': `frontend f\n default_backend web\nbackend web\n${MARKERS}`, 'conf.d/api.cfg': pool });
  const commands = { check: ['haproxy', '-c', '-f', '{staged}', '-f', join(folder, 'conf.d')] };
  const specs = [renderer('web', 'main.cfg', { adopted: 'web', backend: 'web' }, { commands })];
  expect(await refusalOf(specs)).toBeUndefined();
  write({ 'conf.d/api.cfg': `frontend g\n default_backend api\n${pool}` });
  expect(await refusalOf(specs)).toContain("'backend api' in /conf.d/api.cfg");
});
