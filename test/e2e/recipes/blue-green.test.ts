import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { AGENT } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';

/** Runs the commands of the blue/green guide in docs/load-balancers.md on this test's own addresses. */

const NET = '127.157';
const PATH = `${process.env['PATH']}:/usr/sbin`;
const canRun = ['haproxy', 'curl', 'python3', 'pgrep'].every(
  (program) => spawnSync('sh', ['-c', `command -v ${program}`], { env: { PATH } }).status === 0,
);

/** Repeats a shell condition until it holds, and ends the script if the condition never holds. */
const wait = (condition: string): string =>
  `for try in $(seq 400); do ${condition} && break; [ $try = 400 ] && cat lb.log >&2 && exit 1; sleep 0.1; done`;

describe.runIf(canRun)('the blue/green guide (skipped without haproxy, curl or python3)', () => {
  it('moves all traffic with one command, and keeps the servers after a mistyped value', () => {
    const folder = folderOfTest();
    mkdirSync(join(folder, 'bin'));
    symlinkSync(AGENT, join(folder, 'bin/reeve'));
    const [tutorial] = blocksUnder(
      'docs/load-balancers.md',
      '## Tutorial: an HAProxy backend that updates itself',
      'sh',
    );
    const blocks = blocksUnder('docs/load-balancers.md', '## Blue/green switch', 'sh');
    const [balancer = '', servers, setBlue, request = '', setGreen, ...more] = blocks.map((block) =>
      block.replaceAll('127.0.', `${NET}.`),
    );
    expect(more).toEqual([]);
    const answers = (color: string): string => wait(`[ "$(${request})" = "I am ${color}" ]`);
    const listServers = "grep -o 'server [bg][a-z]*' haproxy.cfg";
    const script = [
      "trap 'kill -9 $(jobs -p) $(pgrep -P $(cat pid)) $(cat pid) 2>/dev/null' EXIT; trap 'exit 1' TERM",
      ...tutorial.split('\n').slice(0, 3),
      balancer.replace('-node=lb', `-node=lb -rpc-addr=${NET}.0.1:7373`),
      wait("grep -qs 'agent running' lb.log"),
      servers,
      wait('[ "$(reeve members | grep -c alive)" = 3 ]'),
      'echo =====',
      setBlue,
      answers('blue'),
      listServers,
      setGreen,
      answers('green'),
      listServers,
      'reeve setting set color gren > /dev/null',
      wait("grep -q 'has color=.*gren' lb.log"),
      listServers,
    ].join('\n');
    writeFileSync(join(folder, 'script'), script);
    const env = { ...process.env, PATH: `${join(folder, 'bin')}:${PATH}`, REEVE_RPC_ADDR: `${NET}.0.1:7373` };
    const { stdout, stderr } = spawnSync('bash', ['script'], {
      cwd: folder,
      env,
      encoding: 'utf8',
      timeout: 100_000,
    });
    expect(stdout.split('=====\n')[1]?.trim().split('\n'), stderr).toEqual([
      'Set color to blue on 3 of 3 members.',
      'server blue',
      'Set color to green on 3 of 3 members.',
      'server green',
      'server green',
    ]);
  }, 120_000);
});
