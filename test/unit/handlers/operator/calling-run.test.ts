import { existsSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { processKey } from '../../../../src/system/programs/lineage.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { until } from '../../../support/until.ts';
import { run } from '../../cli/fake-context.ts';
import { startAgent } from '../lone-agent.ts';

/** Starts a run of the handler `own` that does not end. Returns a function that calls commands as that run. */
async function insideRun(more = {}) {
  const file = `${folderOfTest()}/pid`;
  const script = `[ -e ${file} ] && exit; echo $$ >${file}.new; mv ${file}.new ${file}; exec sleep 60`;
  const agent = await startAgent({
    handlers: { own: { run: script, ...more }, other: { run: 'sleep 0.1', events: ['user'] } },
  });
  await until(() => existsSync(file));
  const callers = [processKey(Number(readFileSync(file, 'utf8')))];
  const connect = async () => {
    const client = await agent.connect();
    const call = client.call.bind(client);
    client.call = (name, request) => call(name, request?.callers ? { ...request, callers } : request);
    return client;
  };
  return (line: string) => run(line.split(' '), { connect });
}

it('never lets a command wait for the run that has called it', async () => {
  const reeve = await insideRun();
  for (const line of ['rerun own', 'test own -event user:a -run'])
    expect(await reeve(`handlers ${line}`)).toMatchObject({ code: 1, stdout: '' });
  expect(JSON.parse((await reeve('handlers sync own -json')).stdout)).toMatchObject({ finished: false });
  for (const flag of ['-wait', '-results'])
    expect(JSON.parse((await reeve(`event ${flag} -json a`)).stdout).members[0].handlers).toMatchObject([
      { name: 'own', result: 'running' },
      { name: 'other', result: 'succeeded' },
    ]);
  for (const line of ['rerun other', 'wait'])
    expect(await reeve(`handlers ${line}`)).toMatchObject({ code: 0 });
});

it('runs the calling handler again if its concurrency allows that', async () => {
  const reeve = await insideRun({ concurrency: 2 });
  expect(await reeve('handlers test own -event user:a -run')).toMatchObject({ code: 0 });
});
