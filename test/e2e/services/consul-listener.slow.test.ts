import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { LAN, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const [LB, WEB] = ['127.138.85.1', '127.138.85.2'];
const WATCHERS = 2_000;

/** Each request has its own connection. */
function request(path: string, onSent = (): void => undefined) {
  return new Promise<{ status: number; index: string; body: string }>((resolve, reject) => {
    get(`http://${LB}:8500/v1/${path}`, { agent: new Agent() }, (response) => {
      const { statusCode: status = 0, headers } = response;
      text(response).then((body) => resolve({ status, index: `${headers['x-consul-index']}`, body }), reject);
    })
      .on('error', reject)
      .on('finish', onSent);
  });
}

const untilBody = (path: string, expected: string) =>
  until(`${path} contains ${expected}`, async () => {
    const reply = await request(path).catch(() => undefined);
    return reply?.status === 200 && reply.body.includes(expected) ? reply : undefined;
  });

it('holds 2,000 watchers without being suspected, and wakes them all', async () => {
  await startReeve({ name: 'lb', ip: LB, args: [LAN, `-consul-addr=${LB}:8500`] });
  const web = await startReeve({ name: 'web', ip: WEB, args: [LAN, '-tag', 'role=web', `-join=${LB}`] });
  const { index } = await untilBody('health/service/web', WEB);
  let sent = 0;
  const replies = Array.from({ length: WATCHERS }, () =>
    request(`health/service/web?passing&index=${index}`, () => {
      sent += 1;
    }),
  );
  await until('all requests to be sent', () => sent === WATCHERS);
  expect((await request('catalog/services')).body).toBe('{"web":[]}');
  await web.cli(['maint', 'on']);
  expect(new Set((await Promise.all(replies)).map(({ status, body }) => `${status} ${body}`))).toEqual(
    new Set(['200 []']),
  );
  expect(web.logs()).not.toMatch(/Suspect lb|MemberFailed/);
});

it('follows reloads, reports a port that is in use, counts for drains, and answers after a restart with a new index', async () => {
  const path = join(folderOfTest(), 'lb.json');
  const configure = (config: object) => writeFileSync(path, JSON.stringify({ retry_join: [WEB], ...config }));
  configure({});
  const webPath = join(folderOfTest(), 'web.json');
  writeFileSync(
    webPath,
    JSON.stringify({
      tags: { role: 'web' },
      jobs: { nothing: { run: 'true', drain: true, drain_wait: '0s', signers: 'none' } },
    }),
  );
  const web = await startReeve({
    name: 'web',
    ip: WEB,
    args: [`-config-file=${webPath}`, `-state-dir=${folderOfTest()}`],
  });
  const drain = async () => {
    const { code, stdout, stderr } = await web.cli([
      'job',
      'run',
      '-watch-time=0',
      '-min-healthy=0',
      'nothing',
    ]);
    expect(code, stderr).toBe(0);
    return stdout + stderr;
  };
  const lb = await startReeve({ name: 'lb', ip: LB, args: [`-config-file=${path}`] });
  const other = createServer().listen(8_501, LB);
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  configure({ consul_addr: `${LB}:8501` });
  await lb.cli(['reload']);
  await until('the problem', async () =>
    /^CRITICAL: the Consul API cannot listen/.test((await lb.cli(['health'])).stdout),
  );

  configure({ consul_addr: `${LB}:8500` });
  await lb.cli(['reload']);
  const before = await untilBody('health/service/web?passing', WEB);
  expect(await drain()).not.toContain('No member has a renderer');
  expect(await lb.cli(['restart'])).toMatchObject({ code: 0 });
  const after = await untilBody(`health/service/web?passing&index=${before.index}`, '');
  expect(after.body).toBe(before.body);
  expect(Number(after.index)).toBeGreaterThan(Number(before.index));

  configure({});
  await lb.cli(['reload']);
  await expect(request('catalog/services')).rejects.toThrow('ECONNREFUSED');
  expect(await drain()).toContain('No member has a renderer');
});
