import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { AGENT } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';

/** Runs the commands of the HAProxy tutorial on this test's own addresses, and checks the Ansible playbook. */

const ROOT = join(import.meta.dirname, '../../..');
const NET = '127.150';
const BALANCER = `${NET}.0.1:8080`;
const PATH = `${process.env['PATH']}:/usr/sbin`;
const has = (program: string): boolean =>
  spawnSync('sh', ['-c', `command -v ${program}`], { env: { PATH } }).status === 0;
const canRun = ['haproxy', 'curl', 'python3', 'pgrep'].every(has);

/** The tutorial's shell blocks, moved to this test's addresses. */
function tutorialCommands(): readonly string[] {
  return blocksUnder(
    'docs/load-balancers.md',
    '## Tutorial: an HAProxy backend that updates itself',
    'sh',
  ).map((block) =>
    block.replaceAll('127.0.', `${NET}.`).replace('-node=lb', `-node=lb -rpc-addr=${NET}.0.1:7373`),
  );
}

/** Repeats commands until their output holds all of `words`, and prints it. */
const untilItHas = (commands: string, ...words: readonly string[]): string => `
for try in $(seq 60); do
  out=$(${commands.trim()}
  )
  ${words.map((word) => `[[ $out == *"${word}"* ]]`).join(' && ')} && break
  sleep 0.5
done
echo "$out"; echo =====`;

describe.runIf(has('ansible-playbook'))('the playbook for all hosts (skipped without Ansible)', () => {
  it('passes the Ansible syntax check', () => {
    const playbook = join(ROOT, 'packaging/ansible/reeve.yml');
    const words = ['--syntax-check', '-i', 'web1,', playbook];
    const { status, stderr } = spawnSync('ansible-playbook', words, { encoding: 'utf8' });
    expect(status, stderr).toBe(0);
  });
});

describe.runIf(canRun)('the HAProxy tutorial (skipped without haproxy, curl or python3)', () => {
  it('adds web servers that join and removes one that is killed', () => {
    const folder = folderOfTest();
    mkdirSync(join(folder, 'bin'));
    symlinkSync(AGENT, join(folder, 'bin/reeve'));
    const [balancer = '', webHosts = '', look = '', kill = '', ...more] = tutorialCommands();
    expect(more).toEqual([]);
    const script = [
      "trap 'kill -9 $(jobs -p) $(pgrep -P $(cat pid)) $(cat pid) 2>/dev/null' EXIT; trap 'exit 1' TERM",
      balancer,
      webHosts,
      untilItHas(look.replace(/^sleep \d+; /, ''), 'I am web1', 'I am web2', 'I am web3'),
      kill.replace(/; sleep \d+/, '').replace(/^(?:curl|reeve).*\n/gm, ''),
      // HAProxy reloads some time after the file has changed. Until then, one of any three answers is from web2.
      // The old worker can still accept a connection after the new worker has started.
      `for try in $(seq 150); do [[ $(curl -s ${BALANCER} ${BALANCER} ${BALANCER} | grep -c 'I am web[13]') == 3 ]] && ! grep -q 'server web2' haproxy.cfg && [[ $(pgrep -c -P $(cat pid)) == 1 ]] && break; sleep 0.2; done`,
      kill.replace(/^kill.*\n/m, ''),
    ].join('\n');
    const env = { ...process.env, PATH: `${join(folder, 'bin')}:${PATH}`, REEVE_RPC_ADDR: `${NET}.0.1:7373` };
    const options = { cwd: folder, env, encoding: 'utf8', timeout: 80_000 } as const;
    writeFileSync(join(folder, 'script'), script);
    const { stdout, stderr } = spawnSync('bash', ['script'], options);
    const [before = '', after = ''] = stdout.split('=====');
    for (const name of ['web1', 'web2', 'web3']) expect(before, stderr).toContain(`I am ${name}`);
    expect(after).toContain('I am web1');
    expect(after).toContain('I am web3');
    expect(after).not.toContain('I am web2');
    expect(after).toContain('web2 failed at');
  });
});
