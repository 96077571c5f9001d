import { expect, test } from 'vitest';
import { LOADER } from '../../../../src/cli/commands/recipe/loader.ts';
import { recipeDirectory } from '../../../../src/cli/entry.ts';
import { compose } from '../../../../src/features/render/file/compose.ts';
import { membersOf, placeholderMember } from '../../../../src/features/render/template/listed-members.ts';
import { compileTemplate } from '../../../../src/features/render/template/template.ts';
import { type AdoptRequest, planAdoption } from '../../../../src/recipes/adopt/adopt.ts';
import { checkAdvice, companionFiles } from '../../../../src/recipes/adopt/haproxy-check.ts';
import { generatedVars, refuseBoundPort } from '../../../../src/recipes/adopt/haproxy-rules.ts';
import { findRecipe } from '../../../../src/recipes/find.ts';
import { fragmentOf } from '../../../../src/recipes/options.ts';
import { templateText } from '../../../../src/recipes/run-fixture.ts';
import { withNoteTexts } from '../../../support/notes.ts';

const HOSTS: Record<string, string> = { web1: '10.0.0.1', web2: '10.0.0.2', web3: 'fd00::3' };
const [BEGIN, END] = ['# BEGIN reeve lb', '# END reeve lb'];
const programOf = (text: string) => (text.includes('upstream') ? 'nginx' : 'haproxy');

function plan(text: string, more: Partial<AdoptRequest> = {}) {
  return planAdoption({
    program: programOf(text),
    name: 'lb',
    path: '/f',
    text,
    section: 'app',
    chosen: new Map(),
    candidates: async () =>
      Object.entries(HOSTS).map(([name, address]) => ({ name, node: name, address, isAlive: true })),
    resolve: async (host) => (host === 'alias.test' ? ['10.0.0.2'] : []),
    ...more,
  }).then(withNoteTexts);
}

/** Adopts the section `app`, and renders the file with these members. */
async function rendered(text: string, names = Object.keys(HOSTS)): Promise<string> {
  const adoption = (await plan(text))!;
  const recipe = findRecipe(recipeDirectory(), programOf(text));
  const choice = {
    values: new Map(),
    tags: undefined,
    learned: new Map(Object.entries({ ...adoption.vars, missing: 'again' })),
  };
  return compose({
    spec: LOADER.renderer(fragmentOf({ recipe, name: 'lb', directory: '/etc/reeve', choice }), 'lb'),
    template: compileTemplate('lb', templateText(recipe)),
    self: placeholderMember('lb'),
    members: membersOf(
      names.map((name) => ({ name, addr: HOSTS[name] })),
      (why) => new Error(why) as never,
    ),
    present: Buffer.from(adoption.text, 'latin1'),
  }).bytes.toString('latin1');
}

test.each([
  [
    'tabs, CRLF, comments, host names and no final newline',
    'listen app\r\n\tserver a web1:81 cookie a check # caf\xe9\r\n\toption httpchk\r\n\tserver c fd00:0::3:81 backup\r\n\tserver b alias.test:81 check cookie b',
    `listen app\r\n\t${BEGIN}\r\n\tserver web1 10.0.0.1:81 check cookie web1\r\n\tserver web2 10.0.0.2:81 check cookie web2\r\n\t${END}\r\n\t# caf\xe9\r\n\toption httpchk\r\n\tserver c fd00:0::3:81 backup\r\n`,
  ],
  [
    'default-server, IDs and a host without an agent',
    'backend app\n default-server check\n server a [fd00::3]:81 id 7\n server web2 10.9.9.9:81\nbackend b\n server a web1:82\n',
    `backend app\n default-server check\n ${BEGIN}\n server web1 10.0.0.1:81\n server web3 [fd00::3]:81 id 7\n ${END}\n server web2 10.9.9.9:81\nbackend b\n server a web1:82\n`,
  ],
  [
    'an upstream on one line',
    'upstream app{ server web1 weight=2 max_fails=3; server web2 backup; server [fd00::3] max_fails=3 weight=2; }\nserver { return 200 "}"; }',
    `upstream app{ \n${BEGIN}\nserver 10.0.0.1:80 max_fails=3 weight=2;\nserver [fd00::3]:80 max_fails=3 weight=2;\n${END}\nserver web2 backup; }\nserver { return 200 "}"; }`,
  ],
])('adopts a file with %s', async (_what, before, after) => {
  const parts = (await rendered(before)).split(
    /(?<=BEGIN reeve lb\r?\n)\s*# Do not edit.*reeve maint.*\r?\n/,
  );
  expect(parts).toHaveLength(2);
  expect(parts.join('')).toBe(after);
});

test.each([
  ['server a 10.9.9.9:80', 'no active server line'],
  ['server a web1:80\nserver b web2:81', /a service.*every backend.*'reeve tags -save -set port=81' on web2/],
  ['server a web1', 'no fixed port'],
  ['server a web1:80\nserver b web1:81', 'second line'],
  ['server a web1:80 rise 2 fall 3\nserver b web2:80 rise 3 fall 2', 'differ'],
  [
    'server a web1:80 weight 2\nserver b web2:80 weight 3',
    /a service.*every backend.*'reeve tags -save -set weight=3' on web2/,
  ],
  ['server a web1:80\ndefault-server ssl\nserver b web2:80', 'only some'],
  ['use-server a if TRUE\nserver a web1:80', 'by name'],
  ['server a web1:80\nbackend b\nserver x web1:81 track app/a', 'by name'],
  ['server a web1:80\nserver web1 10.9.9.9:80', 'listed twice'],
  ['hash-type consistent\nserver a web1:80\nserver x 10.9.9.9:80', "Add 'id 2'"],
  [`${BEGIN}\noption httpchk\n${END}`, 'would be deleted'],
  [`server a web1:80\n${BEGIN}\nbackend web\n${END}`, 'not inside'],
])('refuses a backend with %j', async (body, message) => {
  await expect(plan(`backend app\n${body}\n`)).rejects.toThrow(message);
});

test('regenerates a section that reeve wrote, but never generates a section inside another section', async () => {
  expect(await plan(`${BEGIN}\nbackend app\nserver a web1:80\n${END}\n`)).toBeUndefined();
  await expect(plan(`backend b\n${BEGIN}\nserver a web1:80\n${END}\n`)).rejects.toThrow('-set backend=NAME');
});

test('learns the same variables again from its own output', async () => {
  const text = 'backend app\n hash-type consistent\n server a web2:81 check cookie a\n';
  const { vars } = (await plan(text))!;
  expect((await plan(await rendered(text), { earlier: new Map(Object.entries(vars)) }))?.vars).toEqual(vars);
});

test.each([
  ['adopted lines', ' server a web1:81 maxconn 5', { port: '81', server: 'maxconn 5' }],
  ['empty markers', `${BEGIN}\n${END}`, { port: '80', server: 'check' }],
])('restores the port and options of %s when later overrides are dropped', async (_, body, expected) => {
  let last = (await plan(`backend app\n${body}\n`))!;
  const again = async (chosen = {}) => {
    const earlier = new Map(Object.entries(last.vars));
    last = (await plan(last.text, {
      earlier,
      chosen: new Map(Object.entries(chosen)),
      defaultOptions: 'check',
    }))!;
    return last.vars;
  };
  for (const port of ['90', '91']) {
    const chosen = { port, server: `maxconn ${port}` };
    expect(await again(chosen)).toMatchObject(chosen);
  }
  const restored = await again();
  expect(restored).toMatchObject(expected);
  expect(last.notes.join()).toContain(`earlier value '${expected.port}'`);
  expect(await again()).toEqual(restored);
});

test('keeps the IDs of the other servers when a server leaves a consistent hash', async () => {
  const text = 'defaults\n hash-type consistent\nbackend app\n server a web2:80\n';
  const all = await rendered(text);
  expect(all).toContain('web2 10.0.0.2:80 id 1\n');
  expect(new Set(all.match(/ id \d+/g)).size).toBe(3);
  expect(await rendered(text, ['web2', 'web3'])).toBe(all.replace(/ server web1.*\n/, ''));
});

test.each(['*:80', ':::80 v4v6', ':443,10.0.0.1:80', 'ipv4@:79-81'])(
  "refuses port 80 beside 'bind %s'",
  (bind) => {
    expect(() => refuseBoundPort(`frontend f\n bind ${bind}`, ':80')).toThrow('bypass');
    expect(() => refuseBoundPort(`frontend f\n bind ${bind}`, ':8080')).not.toThrow();
  },
);

test('leaves redispatching to the last defaults if they mention it', () => {
  expect(generatedVars('defaults\n no option redispatch\n')).toEqual({ inherits_redispatch: 'yes' });
  expect(generatedVars('defaults\n option redispatch\ndefaults\n')).toEqual({});
});

test.each([
  ['the only server', '', ''],
  ['each server', ' server b web2:80 guid app-2 check\n', ' guid app-2'],
])('does not copy the guid of %s to other servers', async (_which, second, guid) => {
  const text = await rendered(`backend app\n server a web1:80 check guid app-1\n${second}`);
  expect(text.match(/server web.*/g)).toEqual([
    'server web1 10.0.0.1:80 check guid app-1',
    `server web2 10.0.0.2:80 check${guid}`,
    'server web3 [fd00::3]:80 check',
  ]);
});

test.each([
  ['ALERT', 'backend', 'frontend', '-set backend='],
  ['ALERT', 'frontend', 'backend', '-set backend='],
  ['ALERT', 'backend', 'defaults', '-set backend='],
  ['WARNING', 'backend', 'frontend', '-set check='],
])('after the %s that a %s has the name of a %s, advises %s', (level, later, earlier, advice) => {
  const stderr = `[${level}] (7) : config : Parsing [/f:9]: ${later} 'web' has the same name as ${earlier} 'web'`;
  expect(checkAdvice('', stderr)).toContain(advice);
});

test('names the variables that the check lacks', () => {
  expect(checkAdvice('frontend f\n bind ":$PORT"')).toContain("-set check='env PORT=");
});

test('finds the other files of the HAProxy that loads the target', () => {
  const processes = ['/sbin/haproxy -f a -f b', 'haproxy -f c', 'tail -f a -f d'].map((line) => ({
    words: line.split(' '),
    directory: '/lb',
  }));
  expect(companionFiles('/lb/a', [], processes)).toEqual(['/lb/b']);
});

test('suggests sudo if no agent answers', async () => {
  await expect(plan('backend app\n', { candidates: async () => undefined })).rejects.toThrow('sudo');
});

test.each([
  ['10.0.0.2', true],
  ['10.9.9.9', false],
])('warns of a second writer if the backup %s is a selected member', async (address, warns) => {
  const { notes } = await plan(`backend app\n server a 10.0.0.1:81\n server b ${address}:81 backup\n`);
  expect(/Warning: .*web2.*second writer.*-tag/.test(notes.join('\n'))).toBe(warns);
  expect(notes.join('\n')).not.toContain('drain fails');
});

test.each([
  ['10.0.0.1:81', 'second'],
  ['10.0.0.2:81', 'only'],
])(
  'if an older adoption took over %s, a repeat treats the loopback line as the %s one',
  async (address, loopback) => {
    const head = 'backend app\n server local 127.0.0.1:81\n';
    const text = `${head} # BEGIN reeve lb\n server web1 10.0.0.1:81\n # END reeve lb\n`;
    const { vars } = await plan(text, {
      name: 'lb',
      earlier: new Map(Object.entries({ adopted: 'app', port: '81', resolved: '' })),
      copies: [`${head} server a ${address}\n`, text],
      candidates: async () => [
        { name: 'web1', node: 'web1', address: '10.0.0.1', isAlive: true, isLocal: true },
      ],
    });
    expect(vars['loopback']).toBe(loopback);
  },
);

test('does not announce a server for a host that has a loopback line', async () => {
  const { notes } = await plan('backend app\n server local 127.0.0.1:81\n server b 10.0.0.2:81\n', {
    candidates: async () => [
      { name: 'web1', node: 'web1', address: '10.0.0.1', isAlive: true, isLocal: true },
      { name: 'web2', node: 'web2', address: '10.0.0.2', isAlive: true },
    ],
  });
  expect(notes.join('\n')).toContain('skips web1');
});

test.each([
  ['stick on src', 'a', true],
  ['stick on src', 'web1', false],
  ['stick-table type ip size 1k', 'a', false],
])('a backend with %j and the server %s is told that sessions can move: %s', async (line, name, isTold) => {
  const { notes } = (await plan(`backend app\n ${line}\n server ${name} web1:81\n`))!;
  expect(notes.some((note) => note.includes('stick table'))).toBe(isTold);
});
