import { expect, it } from 'vitest';
import { requireMarkers } from '../../../../src/features/render/file/block.ts';
import { fixedPortOf } from '../../../../src/features/render/fixed-port.ts';
import { missingMarkersProblem } from '../../../../src/features/render/problems.ts';
import { uncoveredFor, uncoveredWarnings } from '../../../../src/features/render/uncovered.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { featuresOf, simulatedAgents } from '../../agent/simulated.ts';
import { host, put, scratch } from './samples.ts';

const files = scratch();
const map = (object: object) => new Map(Object.entries(object));
const SPEC = {
  name: 'web',
  target: '/lb.cfg',
  template: '/etc/reeve/web.liquid',
  block: {},
  commands: {},
  vars: map({ backend: 'web' }),
  tagPatterns: map({ role: 'web' }),
  policy: { filter: viewFilter({ tags: map({ role: 'web' }), service: 'in' }) },
};
const NGINX = { vars: map({ upstream: 'web' }) };
const backend = (name: string, ...servers: string[]) =>
  `backend ${name}\n${servers.map((one, at) => `  server s${at} ${one}\n`).join('')}`;
const API = backend('api', '10.0.0.2:80', '10.0.0.2:81');
const commandIn = (text: string) => /'reeve recipe add (.*) -dry-run'/.exec(text)?.[1];

function warnings(text: string, spec = {}, { port, unselected }: Record<string, unknown> = {}) {
  const servers = [{ name: 'web1', node: 'web1', address: '10.0.0.2', port }];
  const hasRenderer = (name: string) => ['web', 'other'].includes(name);
  return uncoveredWarnings({ spec: { ...SPEC, ...spec }, text, servers, unselected, hasRenderer });
}

it.each([
  [API, {}, 'haproxy -name haproxy-api -target /lb.cfg -set backend=api -tag role=web'],
  [`${API}  # END reeve old\n`, {}, 'haproxy -name old -target /lb.cfg -set backend=api -tag role=web'],
  [
    'upstream a.b.c {\n server 10.0.0.2:80;\n}\n',
    { ...NGINX, template: '/srv/web.liquid', tagPatterns: undefined },
    'nginx -name nginx-a-b-c -target /lb.cfg -set upstream=a.b.c -config-dir /srv',
  ],
])('gives the command that adopts %j, and names the host once', (text, spec, command) => {
  expect(warnings(text, spec).map(commandIn)).toEqual([command]);
  expect(warnings(text, spec)[0]?.match(/web1/g)).toHaveLength(1);
});

it.each([
  ['http', '80', 'http'],
  ['http', '8080', 'SERVICE'],
  ['*', '80', 'SERVICE'],
  [undefined, '8080', 'SERVICE'],
  [undefined, '81', undefined],
])('for the service %s on port %s, the command selects the service %s', (provides, port, expected) => {
  const [text] = warnings(API, { policy: { filter: { provides } } }, { port });
  expect(/provides=(\S+)/.exec(text)?.[1]).toBe(expected);
});

it.each([
  [API, {}],
  ['upstream api {\n server 10.0.0.2:80;\n}\n', NGINX],
])('says when an adoption of %j fits, and gives no command that applies it', (text, spec) => {
  const [warning] = warnings(text, spec);
  expect(warning).toContain('only if it should list every selected member');
  expect(warning).not.toContain("-now'");
});

it.each([
  ['reeve recipe add haproxy -set backend=app -now', "'reeve recipe add haproxy -set backend=app -dry-run'"],
  ['run our playbook -now', 'run our playbook -now'],
])('for lost markers, turns the stored advice %j into %j', (missing, advice) => {
  const block = { begin: '# B', end: '# E', missing };
  expect(missingMarkersProblem({ ...SPEC, block }).next).toContain(advice);
  expect(() => requireMarkers('/lb.cfg', undefined, block)).toThrow(advice);
});

it('ignores other hosts and reserve servers', () => {
  expect(warnings(backend('api', '10.0.0.3:80', '10.0.0.2:80 backup', '10.0.0.2:81 disabled'))).toEqual([]);
});

it('gives commands for two sections, and names the rest', () => {
  const all = warnings([1, 2, 3, 4].map((n) => backend(`api${n}`, '10.0.0.2:80')).join(''));
  expect(all.map((text) => [...new Set(text.match(/api\d/g))].join())).toEqual(['api1', 'api2', 'api3,api4']);
});

it.each([
  ['web', undefined, 1],
  ['other', undefined, 0],
  ['web', host('db', 9), 0],
])(
  "warns about an include only in the renderer's upstream, for its own hosts (%#)",
  (name, unselected, count) => {
    const text = `upstream web {\n keepalive 4;\n include more.conf;\n# BEGIN reeve ${name}\n# END reeve ${name}\n}\n`;
    expect(warnings(text, NGINX, { unselected })).toEqual(
      Array(count).fill(expect.stringContaining('more.conf')),
    );
  },
);

it.each([
  ['a selected member', 'web', {}, ['role=web']],
  ['another member', 'db', {}, ['KEY=VALUE']],
  ['an adopted file', 'web', { vars: map({ adopted: '1' }) }, ['role=web']],
  ['a whole file', 'web', { block: undefined }, []],
  ["another program's file", 'web', { vars: map({}) }, []],
  ['an unreadable file', 'web', { target: '/dev/null/lb.cfg' }, []],
])('reads the file at a drain: %s', async (_, role, more, tags) => {
  const spec = { ...SPEC, target: files.path('lb.cfg'), ...more };
  put(files.path('lb.cfg'), API);
  const context = { self: () => host('lb', 1), facts: () => ({ members: [] }), specs: () => [spec] };
  const { warnings: all } = await uncoveredFor(host('web1', 2, { role, maint: 'on' }), spec, context);
  expect(all.map((text) => /-tag (\S+)/.exec(text)?.[1])).toEqual(tags);
});

it("a configured renderer offers the warning to a drain, with the renderer's own tag patterns", async () => {
  const target = files.path('lb.cfg');
  put(target, API);
  const members = { tags: { role: 'web' }, service: 'in' };
  const web = { target, template: '/web.liquid', block: {}, vars: { backend: 'web' }, members };
  const { hosts } = await simulatedAgents({ renderers: { web } });
  const [balancer] = featuresOf(hosts[0]).renderers.balancers();
  expect((await balancer.uncovered(host('web1', 2, { role: 'web' }))).warnings).toEqual([
    expect.stringContaining('-tag role=web '),
  ]);
});

const MARKERS = '# BEGIN reeve web\n# END reeve web\n';
const haproxy = (rules: string, rest: string) =>
  `frontend f\n  default_backend web\n  ${rules}\nbackend web\n${MARKERS}${rest}`;
const routed = (...servers: string[]) => haproxy('use_backend tls if x', backend('tls', ...servers));
const PAIR = ['10.0.0.2:443', '10.0.0.3:443'];
const POOL = backend('tls', ...PAIR);
const nginx = (rules: string) =>
  `upstream web {\n${MARKERS}}\nupstream tls { server ${PAIR.join('; server ')}; }\nserver { ${rules}\n}\n`;

it.each([
  ['a second backend', routed(...PAIR), true],
  ['a listen section', haproxy('', POOL.replace('backend', 'listen')), true],
  ['a backend that a map may choose', haproxy('use_backend %[path,map(m)]', POOL), true],
  ['a file without the frontends', `backend web\n${MARKERS}${POOL}`, true],
  ["a pool with the balancer's own server", routed(PAIR[0], '127.0.0.1:443'), true],
  ['an unused backend', haproxy('', POOL), false],
  ['a disabled backend', `${routed(...PAIR)}  disabled\n`, false],
  ['an adopted backend', `${routed(...PAIR)}# END reeve web\n`, false],
  ['two lines of the host', routed(PAIR[0], '10.0.0.2:444'), false],
  ['a pool with an unselected member', routed(PAIR[0], '10.0.0.4:443'), false],
  ['a line with weight 0', routed(`${PAIR[0]} weight 0`, PAIR[1]), false],
  ['an inherited weight 0', routed(...PAIR).replace('backend tls\n', '$&default-server weight 0\n'), false],
  ['a backup as the only other server', routed(PAIR[0], `${PAIR[1]} backup`), false],
  ['a second upstream', nginx('proxy_pass http://web; proxy_pass https://tls/;'), true],
  ['an upstream that a variable may name', nginx('proxy_pass http://$pool;'), true],
  ['upstreams without their sites', nginx(''), true],
  ['an appended URI', nginx('proxy_pass http://web$request_uri;'), false],
  [
    'a second upstream with an appended URI',
    nginx('proxy_pass http://web; proxy_pass http://tls$uri;'),
    true,
  ],
  ['an included location', nginx('proxy_pass http://web; include loc*.conf;'), true],
  ['an unused upstream', nginx('proxy_pass http://web; # proxy_pass https://tls;'), false],
])('refuses a drain only beside an active pool: %s', async (_, text, isRefused) => {
  const vars = map({ adopted: '1', [text.startsWith('upstream') ? 'upstream' : 'backend']: 'web' });
  const spec = { ...SPEC, vars, target: files.path('lb.cfg') };
  put(spec.target, text);
  put(files.path('location.conf'), 'location /a { proxy_pass https://tls; }');
  const [lb, web1, web2] = ['lb', 'web1', 'web2'].map((name, at) =>
    host(name, at + 1, { role: 'web', maint: 'on' }),
  );
  const members = [lb, web1, web2, host('db', 4)];
  const context = { self: () => lb, facts: () => ({ members }), specs: () => [spec] };
  const { refusal = '' } = await uncoveredFor(web1, spec, context);
  expect(commandIn(refusal) ?? '').toMatch(isRefused ? /-set \w+=tls -tag role=web$/ : /^$/);
});

it.each([
  ['server 10.0.0.2:81;', '', "'server 10.0.0.2:81' in an included file"],
  ['include nested.conf; include more.conf;', '', "'server web1:82' in an included file"],
  ['', 'server [fd00::2]:80;', "'server [fd00::2]:80'"],
  ['server 10.0.0.9:80; server 10.0.0.2:81 backup; # server 10.0.0.2:82;', '', undefined],
  ['include missing.conf; include [.conf;', 'server [fd00::2]:80 down; server unknown.invalid;', undefined],
])(
  "finds the host in the renderer's upstream with the include %j and the line %j",
  async (included, inline, found) => {
    const spec = { ...SPEC, vars: map({ adopted: '1', upstream: 'web' }), target: files.path('lb.cfg') };
    put(spec.target, `upstream web {\n${inline}\ninclude m*.conf;\n${MARKERS}}\n`);
    put(files.path('more.conf'), included);
    put(files.path('nested.conf'), 'server web1:82;');
    const web1 = host('web1', 2, { role: 'web', maint: 'on' });
    const context = { self: () => host('lb', 1), facts: () => ({ members: [web1] }), specs: () => [spec] };
    const { refusal = '' } = await uncoveredFor(web1, spec, context, ['fd00::2']);
    expect(/through (.*); on that member/.exec(refusal)?.[1]).toBe(found);
  },
);

it.each([
  [{ role: 'web', maint: 'on' }, 'in', 8080],
  [{ role: 'web', port: '8081' }, 'in', undefined],
  [{ role: 'db' }, 'in', undefined],
  [{ role: 'web' }, 'any', undefined],
])("for a member with the tags %j and the rule '%s', the fixed port is %s", (tags, service, port) => {
  const policy = { filter: viewFilter({ tags: map({ role: 'web' }), service }) };
  const context = { self: () => host('lb', 1), facts: () => ({ members: [] }) };
  expect(fixedPortOf(host('web1', 2, tags), { policy, vars: map({ port: '8080' }) }, context)).toBe(port);
});
