import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text.ts';
import {
  type Daemon,
  LAN,
  reeveCommand,
  runProgram,
  startReeve,
  stopAll,
  waitForMember,
} from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { needs } from '../../support/machine.ts';

/** Two web hosts handle `user:purge`, and the sender has no handler. The last test kills a web host. */

const HANDLER = `read -r page; echo "$page" >> "$(dirname "$0")/$SERF_SELF_NAME.runs"
[ "$page $SERF_SELF_NAME" != 'broken web2' ] || { echo 'no space left' >&2; exit 1; }`;

const folder = folderOfFile();
const file = (name: string): string => join(folder, name);
const writeScript = (name: string, text: string): void => writeFileSync(file(name), text, { mode: 0o755 });
const runsOn = (host: string, page: string): number =>
  readFileSync(file(`${host}.runs`), 'utf8')
    .split('\n')
    .filter((line) => line === page).length;
const runsOf = (page: string): number[] => [runsOn('web1', page), runsOn('web2', page)];

let ci: Daemon;
let web2: Daemon;

beforeAll(async () => {
  writeScript('handler', HANDLER);
  ci = await startReeve({ name: 'ci', ip: '127.104.1.1', args: [LAN, '-tag=role=ci'] });
  const args = [LAN, '-tag=role=web', `-join=${ci.ip}`];
  const entry = `-event-handler=user:purge=sh ${file('handler')}`;
  const web1 = await startReeve({ name: 'web1', ip: '127.104.1.2', args: [...args, entry] });
  const purge = { run: `sh ${file('handler')}`, events: ['user:purge'], share_output: true };
  writeFileSync(file('web2.json'), JSON.stringify({ handlers: { purge } }));
  web2 = await startReeve({
    name: 'web2',
    ip: '127.104.1.3',
    args: [...args, `-config-file=${file('web2.json')}`],
  });
  for (const { name } of [web1, web2]) await waitForMember(ci, name, 'alive');
  await waitForMember(web1, 'web2', 'alive');
});
afterAll(stopAll);

describe('event -require', () => {
  const purge = (tag: string, page: string) => ci.cli(['event', '-wait', '-require', tag, 'purge', page]);

  it('exits with 0 if every matching member has succeeded', async () => {
    expect(await purge('role=web', 'v1')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('2 succeeded, 1 without a handler'),
    });
  });

  it('exits with 1 if a matching member has no handler, and the other members still run the event', async () => {
    const { code, stdout, stderr } = await purge('role=ci', 'v2');
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining("names 'purge' on ci")]);
    expect(runsOf('v2')).toEqual([1, 1]);
  });

  it('sends nothing if no member matches', async () => {
    expect(await purge('role=db', 'v3')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('No member matches'),
    });
    // A handler runs its events in order, so v3 would have run before v4.
    expect(await purge('role=web', 'v4')).toMatchObject({ code: 0 });
    expect(runsOf('v3')).toEqual([0, 0]);
  });
});

describe('the script in docs/event-reference.md', needs({ program: 'jq' }), () => {
  const runScript = (page: string) =>
    runProgram([file('reeve-purge'), page], {
      env: { PATH: `${folder}${delimiter}${process.env['PATH']}`, SERF_RPC_ADDR: ci.rpcAddr },
    });

  beforeAll(() => {
    writeScript('reeve-purge', blocksUnder('docs/event-reference.md', '## Events in pipelines', 'sh')[0]);
    writeScript('reeve', `#!/bin/sh\nexec ${reeveCommand().map(shellWord).join(' ')} "$@"`);
    // The script would wait for 30 s before it asks again.
    writeScript('sleep', '#!/bin/sh\necho slept');
  });

  it.each(['v42', '-results'])("purges the page '%s' once on each web host", async (page) => {
    const { code, stdout } = await runScript(page);
    expect([code, stdout]).toEqual([0, expect.stringContaining(`purged ${page}\n`)]);
    expect(runsOf(page)).toEqual([1, 1]);
  });

  it('exits with 1 and names the host and the shared error if a handler fails', async () => {
    const { code, stdout } = await runScript('broken');
    expect([code, stdout]).toEqual([
      1,
      expect.stringMatching(/web2\tfailed.*: no space left\n.*a handler failed/s),
    ]);
  });

  it('asks again without a second purge, and exits with 2, if a web host is absent', async () => {
    web2.kill('SIGKILL');
    await waitForMember(ci, 'web2', 'failed');
    const { code, stdout } = await runScript('v43');
    expect([code, stdout]).toEqual([2, expect.stringMatching(/^slept\n.*web2\tabsent.*may still have v43/s)]);
    expect(stdout).toContain('web1\tsucceeded');
    expect(runsOf('v43')).toEqual([1, 0]);
  });
});
