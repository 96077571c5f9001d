import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type Daemon, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';

const NET = '127.133.219';
const folder = folderOfFile();

function start(name: string, last: number, config: object): Promise<Daemon> {
  const path = join(folder, name);
  writeFileSync(`${path}.json`, JSON.stringify(config));
  return startReeve({
    name,
    ip: `${NET}.${last}`,
    args: [`-config-file=${path}.json`, `-state-dir=${path}`],
  });
}

afterAll(stopAll);

it("neither starts nor resumes a run until 'force-leave' has retired a crashed balancer", async () => {
  const tags = { role: 'web' };
  const lb = await start('lb', 1, { handlers: { pool: { kind: 'state', run: 'true', members: { tags } } } });
  const jobs = { deploy: { run: 'true', drain: true, drain_wait: '0s', signers: 'none' } };
  const web = await start('web', 2, { jobs, tags, start_join: [lb.ip] });
  const run = (words: string) => web.cli(words.split(' '));
  await waitForMember(web, 'lb', 'alive');

  const { id } = JSON.parse((await run('job run -json -min-healthy=1 -drain-timeout=1s deploy')).stdout);
  await expect.poll(() => web.logs(), { timeout: 20_000 }).toMatch(/of job 'deploy' failed: .*min-healthy/);
  await expect
    .poll(() => readFileSync(join(folder, 'web/listings.json'), 'utf8'), { timeout: 20_000 })
    .toContain('"lb"');

  lb.kill('SIGKILL');
  await waitForMember(web, 'lb', 'failed');
  const resume = `job resume -min-healthy=0 -drain-timeout=30s ${id}`;
  for (const words of ['job run -dry-run deploy', 'job run deploy', resume])
    expect(await run(words)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('reeve force-leave lb'),
    });

  await run('force-leave lb');
  expect(await run(resume)).toMatchObject({ code: 0 });
}, 120_000);
