import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { onFreePorts, startReeve, stopAll } from '../support/agents.ts';
import { folderOfTest } from '../support/folder.ts';

/** The kernel refuses to execute a file without `#!`. For a `command`, libuv's execvp then falls back to /bin/sh. */

afterEach(stopAll);

it.each(['run', 'command'])("a handler, a check and a job without #! run, given as '%s'", async (key) => {
  const folder = folderOfTest();
  const [script, ran, file, state] = ['script', 'ran', 'agent.json', 'state'].map((name) =>
    join(folder, name),
  );
  writeFileSync(script, `echo "$1" >>'${ran}'\n`, { mode: 0o755 });
  const program = (word) => ({ [key]: key === 'run' ? `${script} ${word}` : [script, word] });
  const config = {
    event_handlers: [`member-join=${script} entry`],
    handlers: { plain: { ...program('handler'), events: ['member-join'] } },
    checks: { plain: program('check') },
    jobs: { plain: { ...program('job'), signers: 'none' } },
  };
  writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  const args = [`-config-file=${file}`, `-state-dir=${state}`];
  const agent = await startReeve({ name: 'web1', ...(await onFreePorts()), args });

  const job = await agent.cli(['job', 'run', `-rpc-addr=unix:${state}/rpc.sock`, '-stdin=false', 'plain']);
  expect(job).toMatchObject({ code: 0 });
  await expect
    .poll(() => new Set(readFileSync(ran, 'utf8').trim().split('\n')))
    .toEqual(new Set(['entry', 'handler', 'check', 'job']));
});
