import { expect, it } from 'vitest';
import type { Pool } from '../../../../../src/feature-api/pools.ts';
import { Candidates, type PoolSpec } from '../../../../../src/features/render/pools/candidates.ts';
import { poolsIn } from '../../../../../src/features/render/pools/parse.ts';
import { viewFilter } from '../../../../../src/view-policy/view.ts';
import { host } from '../samples.ts';

const map = (object: object): Map<string, string> => new Map(Object.entries(object));
const RECIPE = { port: '80', provides: '' };
const BLOCK = { begin: '# BEGIN reeve lb', end: '# END reeve lb', comment: '#', unique: undefined };
const MEMBERS = [
  host('lb', 1, { role: 'web' }),
  host('web2', 2, { role: 'web' }),
  host('web3', 3, { role: 'web', port: '8080', maint: 'x' }),
  host('legacy', 4),
];

function pools(text: string, vars: object = {}, block?: PoolSpec['block']): Pool[] {
  const filter = viewFilter({ tags: map({ role: 'web' }), service: 'in' });
  const spec = { name: 'lb', target: '/lb.cfg', vars: map(vars), block, policy: { filter } };
  return poolsIn({
    spec,
    text,
    candidates: new Candidates(spec, 'lb', { members: MEMBERS }),
    readStates: async (socket, backend) => new Map([[`${socket} ${backend}`, 'up']]),
  });
}

const summary = ({ servers }: Pick<Pool, 'servers'>): string[] =>
  servers.map(
    ({ name, ip, port, role, isSelected }) => `${name} ${ip}:${port} ${role}${isSelected ? '' : ' static'}`,
  );

it('reads the adopted backend with its static lines, and no other backend', async () => {
  const text = `global
    stats socket unix@/run/haproxy.sock level admin
defaults
    mode http
backend other
    server web2 10.0.0.2:9000
backend app
    option httpchk GET /ready
    server local 127.0.0.1:80
    server old 10.0.0.4:80
    server gone 10.0.0.99:80 backup
    server named elsewhere.example:80 disabled
# BEGIN reeve lb
    server web2 10.0.0.2:80 weight 0
# END reeve lb
`;
  const [pool, ...others] = pools(text, { ...RECIPE, adopted: 'yes', backend: 'app' }, BLOCK);
  expect([pool?.label, pool?.protocol, pool?.haproxy?.check, others]).toEqual([
    "backend 'app'",
    'http',
    'option httpchk GET /ready',
    [],
  ]);
  expect(summary(pool as Pool)).toEqual([
    'lb 127.0.0.1:80 active',
    'legacy 10.0.0.4:80 active static',
    'gone 10.0.0.99:80 backup static',
    'named undefined:80 inactive static',
    'web2 10.0.0.2:80 inactive',
  ]);
  expect([...((await pool?.haproxy?.states())?.keys() ?? [])]).toEqual(['/run/haproxy.sock app']);
});

it.each([
  [
    'an empty adopted backend',
    'backend app\n# BEGIN reeve lb\n# No member\n# END reeve lb\n',
    { adopted: 'yes', backend: 'app' },
    BLOCK,
  ],
  [
    'an empty generated backend',
    'defaults\n# BEGIN reeve lb\nbackend web\n# END reeve lb\n',
    { backend: 'web' },
    BLOCK,
  ],
  ["nginx's placeholder", 'upstream web {\n server 127.0.0.1:9 down;\n}\n', {}, undefined],
  ["Caddy's empty list", 'lb_policy random\n', {}, undefined],
])("predicts a drained member's server in %s", (_, text, vars, block) => {
  const [pool] = pools(text, { ...RECIPE, ...vars }, block) as [Pool];
  expect([pool.servers, [...pool.withdrawn]]).toEqual([[], [['web3', 'maintenance']]]);
  expect(summary({ servers: pool.wouldList('web3', undefined) })).toEqual(['web3 10.0.0.3:8080 inactive']);
  expect(pool.wouldList('legacy', undefined)).toEqual([]);
});

it("predicts a server in the operator's template only if the pool has had the member", () => {
  const [pool] = pools('upstream api { server 10.0.0.2:81; }') as [Pool];
  const ports = (fixed: number[] | undefined): number[] =>
    pool.wouldList('web3', fixed).map(({ port }) => port);
  expect([ports(undefined), ports([81]), ports([])]).toEqual([[], [81], [8080]]);
  expect([pool.servers[0]?.hasFixedPort, pool.withdrawn.size]).toEqual([true, 0]);
});

it.each([
  ['backend b\n server s 10.0.0.2:80\n', 'tcp'],
  ['backend b\n mode http\n server s 10.0.0.2:80 send-proxy-v2\n', 'wrapped'],
  ['upstream u { server 10.0.0.2; }', 'http'],
  ['upstream u { server 10.0.0.2:9000; } server { location / { fastcgi_pass u; } }', 'tcp'],
  ['upstream u { server 10.0.0.2:53; } server { listen 53 udp; }', 'unknown'],
  ['to 10.0.0.2:80\n', 'http'],
  ['listen: 0.0.0.0:22121\nservers:\n - 10.0.0.2:11211:1\n', 'unknown'],
])('finds the protocol of %j', (text, protocol) => {
  expect(pools(text).map((pool) => [pool.protocol, pool.servers.map(({ name }) => name)])).toEqual([
    [protocol, ['web2']],
  ]);
});

it('finds no servers in a hosts file, in comments, or outside the block', () => {
  const text = '10.0.0.2:80\n# BEGIN reeve lb\n10.0.0.2 web2 # 10.0.0.2:81\n# END reeve lb\n';
  expect(pools(text, {}, BLOCK).flatMap(summary)).toEqual([]);
});
