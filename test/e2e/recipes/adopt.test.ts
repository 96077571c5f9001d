import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import { get as getSecurely } from 'node:https';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { daemonPath, findProgram } from '../../../src/recipes/checker.ts';
import { kill, reeveCli, spawnReeve } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

const NET = '127.113.161';
const LB = `${NET}.9`;
const env = { PATH: daemonPath(process.env['PATH']), SERF_RPC_ADDR: `${LB}:7373` };
const lacking = ['haproxy', 'nginx', 'openssl'].filter((program) => !findProgram(program, env.PATH));
if (lacking.length > 0) console.warn(`Skipped: adoption, which needs ${lacking.join(', ')}.`);

/** The section's name, its file, and the port in front of it. */
const SECTIONS = [
  ['secure', 'main.cfg', 8443],
  ['sticky', 'main.cfg', 8001],
  ['db', 'bare.cfg', 8002],
  ['shop.test', 'nginx.conf', 8003],
] as const;

function filesIn(folder: string): Record<string, string> {
  const global = (name: string) =>
    `global\n stats socket ${folder}/${name}.sock level admin expose-fd listeners`;
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  );
  return {
    'main.cfg': `${global('main')}
defaults
  mode http
  timeout connect 5s
frontend public
  bind ${LB}:8000
  bind ${LB}:8443 ssl crt ${folder}/site.pem
  default_backend secure
backend secure
  redirect scheme https if !{ ssl_fc }
  server a ${NET}.1:8080 # rack 1
  server b ${NET}.2:8080
frontend shop
  bind ${LB}:8001
  default_backend sticky
backend sticky
  server a ${NET}.1:8080 cookie a
  cookie SRV insert
  server b ${NET}.2:8080 cookie b
`,
    'bare.cfg': `${global('bare')}
listen db
\tbind ${LB}:8002
\toption httpchk GET /primary
\tserver a ${NET}.1:8080 check
\tserver b ${NET}.2:8080 check
`.replaceAll('\n', '\r\n'),
    'nginx.conf': `daemon off; pid ${folder}/nginx.pid; error_log stderr; events {}
http {
  access_log off; ${temporary.join(' ')}
  upstream shop.test { server ${NET}.1:8080 max_fails=3; server ${NET}.2:8080 max_fails=3; }
  server { listen ${LB}:8003; location / { proxy_pass http://shop.test; } location /admin { return 403; } }
}`,
  };
}

const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, { env });
const reeve = async (...args: string[]): Promise<string> => {
  const { code, stdout, stderr } = await reeveCli(args, { env });
  expect(code, stdout + stderr).toBe(0);
  return stdout;
};
const POLL = { timeout: 40_000, interval: 200 };

function start(program: string, ...args: string[]): ChildProcess {
  const child = spawn(program, args, { env, stdio: 'ignore', detached: true });
  onTestFinished(async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    process.kill(-child.pid!, 'SIGKILL');
    await once(child, 'exit');
  });
  return child;
}

function startAgent(name: string, ip: string, ...more: string[]): ChildProcess {
  const agent = spawnReeve(['run', `-node=${name}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, ...more], { env });
  onTestFinished(() => kill(agent));
  return agent;
}

/** Only web1 fails the check for a primary. */
function startWeb(number: number): ChildProcess {
  const server = createServer(({ url }, response) => {
    response.writeHead(url === '/primary' && number === 1 ? 503 : 200, { by: `web${number}` }).end();
  }).listen(8080, `${NET}.${number}`);
  onTestFinished(() => void server.close());
  return startAgent(
    `web${number}`,
    `${NET}.${number}`,
    '-tag=role=web',
    `-retry-join=${LB}`,
    '-retry-interval=1s',
  );
}

/** The master ignores SIGUSR2 while it loads, so HAProxy's reload first waits for that signal's bit in `SigCgt`. */
function startBalancer(path: string): void {
  const isNginx = path.endsWith('.conf');
  const { pid } = isNginx ? start('nginx', '-e', 'stderr', '-c', path) : start('haproxy', '-W', '-f', path);
  const wait = `while grep -qs '^SigCgt:.*[0-7]..$' /proc/${pid}/status; do sleep 0.02; done`;
  const script = isNginx
    ? `nginx -e stderr -c ${path} -s reload`
    : `${wait}; haproxy -c -f ${path} && kill -USR2 ${pid}`;
  writeFileSync(`${path}.sh`, script);
}

async function ask(port: number, path = '/', cookie = ''): Promise<IncomingMessage> {
  const options = { host: LB, port, path, headers: { cookie }, agent: false, rejectUnauthorized: false };
  const [response] = await once(port === 8443 ? getSecurely(options) : get(options), 'response');
  return response.resume();
}

function untilServing(...names: string[]): Promise<true> {
  const isServing = async () => {
    for (const [section, , port] of SECTIONS) {
      const answers = await Promise.all(Array.from({ length: 9 }, () => ask(port)));
      const expected = names.filter((name) => section !== 'db' || name !== 'web1');
      expect(new Set(answers.map(({ headers }) => headers['by'])), section).toEqual(new Set(expected));
    }
    expect((await ask(8000)).headers.location).toMatch(/^https:/);
    expect((await ask(8003, '/admin')).statusCode).toBe(403);
    const { headers } = await ask(8001);
    expect((await ask(8001, '/', headers['set-cookie']?.[0])).headers['by']).toBe(headers['by']);
    return true;
  };
  return until(`responses from ${names}`, isServing, { limitMs: POLL.timeout, pollMs: POLL.interval });
}

test.skipIf(lacking.length > 0)(
  'adopted sections lose no request, keep their rules, follow the members and outlive the recipe',
  { timeout: 180_000 },
  async () => {
    const folder = folderOfTest();
    const at = (name: string): string => join(folder, name);
    const directory = `-config-dir=${at('conf')}`;
    mkdirSync(at('conf'));
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test'.split(' ');
    await run('openssl', ...request, '-out', at('site.pem'), '-keyout', at('site.pem.key'));
    startAgent('lb', LB, directory, `-state-dir=${at('state')}`, `-rpc-socket=${at('rpc.sock')}`);
    const [, web2] = [1, 2].map(startWeb);
    const files = filesIn(folder);
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(at(name), text);
      startBalancer(at(name));
    }
    await expect.poll(async () => (await reeve('members')).match(/alive/g), POLL).toHaveLength(3);
    await untilServing('web1', 'web2');

    const answers: Promise<unknown>[] = [];
    for (const [name, file, port] of SECTIONS) {
      const [recipe, option] = file === 'nginx.conf' ? ['nginx', 'upstream'] : ['haproxy', 'backend'];
      const options = [
        `-name=${name}`,
        `-target=${at(file)}`,
        `-set=${option}=${name}`,
        `-set=reload=sh ${at(file)}.sh`,
      ];
      const load = setInterval(
        () => answers.push(ask(port).then(({ statusCode }) => statusCode, String)),
        10,
      );
      await reeve('recipe', 'add', recipe, directory, ...options, '-now').finally(() => clearInterval(load));
    }
    expect(new Set(await Promise.all(answers))).toEqual(new Set([200]));

    writeFileSync(at('bare.cfg'), files['bare.cfg']!);
    const again = `recipe add haproxy -set backend=db -name db -config-dir ${at('conf')}`;
    await expect
      .poll(async () => (await reeveCli(['health'], { env })).stdout, POLL)
      .toContain(`${again} -dry-run`);
    await reeve(...again.split(' '), '-dry-run');
    expect(readFileSync(at('bare.cfg'), 'utf8')).toBe(files['bare.cfg']);
    await reeve(...again.split(' '), '-now');

    startWeb(3);
    await untilServing('web1', 'web2', 'web3');
    web2?.kill('SIGKILL');
    await untilServing('web1', 'web3');

    for (const [name] of SECTIONS) await reeve('recipe', 'remove', name, directory, '-clean', '-now');
    for (const name of Object.keys(files)) {
      expect(readFileSync(at(name), 'utf8')).not.toContain('BEGIN');
      await run('sh', `${at(name)}.sh`);
    }
    await untilServing('web1', 'web3');
  },
);
