import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { connect } from 'node:net';
import { text as textOf } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { noteText } from '../../../src/base/notes.ts';
import { LOADER } from '../../../src/cli/commands/recipe/loader.ts';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { compose } from '../../../src/features/render/file/compose.ts';
import { membersOf, placeholderMember } from '../../../src/features/render/template/listed-members.ts';
import { compileTemplate } from '../../../src/features/render/template/template.ts';
import { planAdoption } from '../../../src/recipes/adopt/adopt.ts';
import { findRecipe } from '../../../src/recipes/find.ts';
import { fragmentOf } from '../../../src/recipes/options.ts';
import { templateText } from '../../../src/recipes/run-fixture.ts';
import { nginxMain, startBalancer } from '../../support/balancers.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

/** Compares where real load balancers send requests before and after adoption. */

type Program = 'haproxy' | 'nginx';
interface Members {
  /** The name and the `weight` tag of the member at A. */
  readonly name?: string;
  readonly weight?: string;
}
type Row = [program: Program, section: string, outcome: 'same' | RegExp, members?: Members];

const [A, B] = ['127.71.0.1', '127.71.0.2'];
/** A short spelling of 127.71.0.1 and an address on a second network stand in for host names, and need no DNS. */
const NAMES: Record<string, string> = { '127.71.1': A, '127.71.3': '127.71.0.3' };
/** A multiple of every sum of weights in the table. */
const REQUESTS = 24;
const PORT = 8071;

const TABLE: Row[] = [
  ['haproxy', 'backend app|server a A|server b B', 'same'],
  [
    'haproxy',
    'backend app|server a 127.71.3:PORT|server b B',
    /^refused.*address.*provides/,
    { name: '127.71.3' },
  ],
  [
    'haproxy',
    'backend app|default-server weight 3|server a A|server b B',
    /^refused.*weight/,
    { weight: '1' },
  ],
  ['haproxy', 'default-server weight 3|backend app|server a A weight 1|server b B', /^refused.*weight=3/],
  ['haproxy', 'default-server weight 3|backend app|server a A|server b B weight 1', 'same', { weight: '3' }],
  ['haproxy', 'backend app|server a A|server b B|default-server weight 3', 'same', { weight: '1' }],
  ['haproxy', 'http-send-name-header Name|backend app|server a A|server b B', /^refused.*name-header/],
  ['haproxy', 'backend app|http-send-name-header Name|server web1 A|server web2 B', 'same'],
  [
    'haproxy',
    'backend app|http-response set-header By %[srv_name]|server a A|server b B',
    /^refused.*srv_name/,
  ],
  ['haproxy', 'backend app|http-response set-header By %s|server a A|server b B', /^refused.*%s/],
  ['haproxy', 'backend app|balance uri|server b B|server a A', /^Warning.*hash-type consistent/],
  ['haproxy', 'backend app|balance uri|hash-type consistent|server b B|server a A', 'same'],
  ['nginx', 'server A weight=3; server B;', 'same', { weight: '3' }],
  ['nginx', 'server A weight=3; server B;', /^refused.*weight/],
  ['nginx', 'server 127.71.3:PORT; server B;', /^refused.*address/, { name: '127.71.3' }],
  ['nginx', 'ip_hash; server B; server A;', /^Warning.*ip_hash.*consistent/],
  ['nginx', 'hash $uri; server B; server A;', /^Warning.*hash \$uri consistent/],
  ['nginx', 'hash $uri consistent; server B; server A;', 'same'],
  ['nginx', 'hash $uri consistent; server 127.71.1:PORT; server B;', /^Warning.*spelt/],
];

async function adopt(program: Program, text: string, { name = 'web1', weight }: Members, force: boolean) {
  const hosts = [
    { name, address: A, weight },
    { name: 'web2', address: B },
  ];
  const adoption = (await planAdoption({
    program,
    name: 'lb',
    path: '/f',
    text,
    section: 'app',
    chosen: new Map(),
    force,
    candidates: async () => hosts.map((one) => ({ ...one, node: one.name, isAlive: true })),
    resolve: async (host) => [NAMES[host]!],
  }))!;
  const recipe = findRecipe(recipeDirectory(), program);
  const learned = new Map(Object.entries({ ...adoption.vars, missing: 'again' }));
  const choice = { values: new Map(), tags: undefined, learned };
  const { bytes } = compose({
    spec: LOADER.renderer(fragmentOf({ recipe, name: 'lb', directory: '/etc/reeve', choice }), 'lb'),
    template: compileTemplate('lb', templateText(recipe)),
    self: placeholderMember('lb'),
    members: membersOf(
      hosts.map((one) => ({
        name: one.name,
        addr: one.address,
        tags: one.weight ? { weight: one.weight } : {},
      })),
      (why) => new Error(why) as never,
    ),
    present: Buffer.from(adoption.text),
  });
  return {
    text: bytes.toString(),
    warnings: adoption.notes
      .map(noteText)
      .filter((note) => note.startsWith('Warning'))
      .join('\n'),
  };
}

/** Returns the server address and the headers of each request. Request order matters only for hash-based balancing. */
async function routesOf(program: Program, text: string): Promise<readonly string[]> {
  const folder = folderOfTest();
  const [path, socketPath] = [`${folder}/conf`, `${folder}/socket`];
  if (program === 'haproxy') {
    writeFileSync(path, `global\nmaxconn 50\n${text}frontend in\nbind ${socketPath}\ndefault_backend app\n`);
    startBalancer(program, '-db', '-f', path);
  } else {
    const site = `server { listen unix:${socketPath}; location / { proxy_pass http://app; } }`;
    writeFileSync(path, nginxMain(folder, text + site));
    startBalancer(program, '-g', 'daemon off;', '-c', path);
  }
  await until(() => once(connect(socketPath).end().resume(), 'connect'));
  const routes: string[] = [];
  for (let index = 0; index < REQUESTS; index++) {
    const [response] = await once(get({ socketPath, path: `/${index}`, agent: false }), 'response');
    expect(response.statusCode).toBe(200);
    routes.push(`${await textOf(response)} ${response.headers.by}`);
  }
  return /hash|balance uri/.test(text) ? routes : routes.sort();
}

describe('routing after adoption', needs('127.0.0.0/8', { program: 'haproxy' }, { program: 'nginx' }), () => {
  const hosts = [A, B, '127.71.0.3'].map((ip) => ({
    ip,
    server: createServer(({ headers }, response) => response.end(`${ip} ${headers.host} ${headers['name']}`)),
  }));
  beforeAll(() => Promise.all(hosts.map(({ ip, server }) => once(server.listen(PORT, ip), 'listening'))));
  afterAll(() => {
    for (const { server } of hosts) server.close();
  });

  test.for(TABLE)('%s with %j: %s', async ([program, section, outcome, members = {}]) => {
    const text = (program === 'haproxy' ? `defaults|mode http|${section}|` : `upstream app {|${section}|}|`)
      .replaceAll('|', '\n')
      .replace(/\b[AB]\b/g, (host) => `${host === 'A' ? A : B}:PORT`)
      .replaceAll('PORT', String(PORT));
    const message = await adopt(program, text, members, false).then(
      ({ warnings }) => warnings,
      (error) => `refused: ${error}`,
    );
    const forced = await adopt(program, text, members, true);
    const [before, after] = await Promise.all([routesOf(program, text), routesOf(program, forced.text)]);
    if (outcome === 'same') expect({ message, routes: after }).toEqual({ message: '', routes: before });
    else {
      expect(after).not.toEqual(before);
      expect(message).toMatch(outcome);
      expect(forced.warnings).not.toBe('');
    }
  });
});
