import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { blocksUnder } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** Pastes the guide to a host's life on hosts with the Debian package. Each test continues with the cluster of the previous one. */

const GUIDE = 'docs/hosts.md';
const [FORM_ENCRYPTED] = blocksUnder('README.md', '## Form a cluster', 'sh');
const [INSTALL = ''] = FORM_ENCRYPTED.split('\n');
const [FORM_PLAIN] = blocksUnder('docs/encryption.md', '## Plain clusters', 'sh');
const [ALLOW_PLAIN = '', START_FIRST_HOST = ''] = FORM_PLAIN.split('\n');
const [JOIN = '', JOIN_WITH_TOKEN = ''] = blocksUnder(GUIDE, '## Add a host', 'sh')[0].split('\n');
/** Uses the command's other name, as the README does. */
const JOIN_BY_ADDRESS = JOIN.replace('sudo reeve', 'sudo agent');
const [RENAME] = blocksUnder(GUIDE, '## Rename a host', 'sh');
const [REMOVE] = blocksUnder(GUIDE, '## Remove a host permanently', 'sh');
const [MOVE] = blocksUnder(GUIDE, '## Move a host to another cluster', 'sh');
const [SPLIT] = blocksUnder(GUIDE, '## Split off a second cluster', 'sh');
const [REMOVE_BACKEND, REMOVE_VIRTUAL_IP = ''] = blocksUnder(
  GUIDE,
  "### 1. Remove the balancers' recipes and the virtual IP",
  'sh',
);
const [UNINSTALL] = blocksUnder(GUIDE, '### 2. Remove the other recipes and the package', 'sh');
const [CREATE_KEY, USE_KEY = ''] = blocksUnder('docs/encryption.md', '## Installing a key manually', 'sh');

const VIRTUAL_IP = '10.0.0.100';
const MAX_CHANGE_MS = 60_000;
const MAX_TEST_MS = 240_000;

/** Answers HTTP requests with the host's first name. */
const WEB_SERVER = `
printf 'frontend app\\n mode http\\n bind :80\\n http-request return content-type text/plain string "%s\\\\n"\\n' "$(hostname)" >/etc/haproxy/haproxy.cfg
systemctl enable haproxy; systemctl restart haproxy`;

const MEMBERS = 'reeve members -status=alive | cut -d" " -f1 | sort | xargs';
const SERVERS = `awk '$1 == "server" { print $2 }' /etc/haproxy/haproxy.cfg | sort | xargs`;
const HOSTS_FILE = `awk '/^10[.]/ { print $2 }' /etc/hosts | sort | xargs`;
const answersAt = (address: string) => `for i in 1 2 3 4; do curl -s -m 1 ${address}; done | sort -u | xargs`;

const on = (hosts: readonly Host[], script: string) =>
  Promise.all(hosts.map((host) => host.admin.succeedAsync(script)));

/** Waits until the output of `script` equals the string or matches the pattern. */
async function shows(host: Host, script: string, expected: string | RegExp): Promise<void> {
  let text = '';
  const holds = (): boolean => {
    text = host.run(script).text.trim();
    return typeof expected === 'string' ? text === expected : expected.test(text);
  };
  await host.until(`${script} shows ${expected}`, holds, MAX_CHANGE_MS).catch((cause) => {
    throw new Error(`The last output was:\n${text}`, { cause });
  });
}

describe.runIf(canRunLab("a host's life"))("a host's life", { timeout: MAX_TEST_MS }, () => {
  let lab: Lab<'lb' | 'web1' | 'web2' | 'spare'>;
  let lb: Host;
  let web1: Host;
  let web2: Host;
  let spare: Host;

  beforeAll(async () => {
    lab = await startLab(['lb', 'web1', 'web2', 'spare']);
    ({ lb, web1, web2, spare } = lab.hosts);
    const all = [lb, web1, web2, spare];
    copyDebianPackage(all, '/home/admin/release');
    for (const host of [web1, web2]) host.succeed(WEB_SERVER);
    lb.succeed('systemctl enable --now haproxy');
    await on(all, INSTALL);
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  const token = (): string => lb.succeed('reeve token -q').trim();

  /** The address after the token becomes the host's join address. */
  const joinSpare = () =>
    on([spare], JOIN_WITH_TOKEN.replace('-tag role=web reeve1-…', `${token()} ${lb.address}`));

  it('keeps a host that has joined by address in the cluster after a reboot', async () => {
    await on([lb, web1], ALLOW_PLAIN);
    lb.admin.succeed(START_FIRST_HOST);
    expect(await web1.admin.succeedAsync(JOIN_BY_ADDRESS)).toContain('encryption.md');
    await on([lb], 'sudo reeve recipe add haproxy -set bind=:80 -now');
    await web1.reboot();
    await shows(web1, MEMBERS, 'lb web1');
    await shows(lb, answersAt('localhost'), 'web1');
  });

  it('starts nothing if the cluster at an address is encrypted, and joins it with a token', async () => {
    lb.admin.succeed(CREATE_KEY.split('\n')[0] ?? '');
    web1.succeed(`umask 077; echo '${lb.succeed('cat /etc/reeve/keyring').trim()}' >/etc/reeve/keyring`);
    await on([lb, web1], USE_KEY);
    await shows(lb, MEMBERS, 'lb web1');
    await expect(on([web2], JOIN_BY_ADDRESS)).rejects.toThrow(/-timeout 10m.*reeve token/);
    expect(web2.run('systemctl is-enabled reeve; systemctl is-active reeve').text).toBe(
      'disabled\ninactive\n',
    );
    await on([web2], JOIN_WITH_TOKEN.replace('reeve1-…', token()));
    await shows(lb, SERVERS, 'web1 web2');
  });

  // A member would contact the renamed host if its address were a join address, so this test renames web2, not lb.
  it('warns a renamed host without a join address, and keeps its hosts file until it has joined again', async () => {
    await on([lb, web1, web2], 'sudo reeve recipe add hosts -now');
    await shows(web2, HOSTS_FILE, 'lb web1');
    const [setName = '', , rejoin = ''] = RENAME.split('\n');
    web2.admin.succeed(setName);
    await shows(web2, 'reeve health', /node_name.*retry_join|retry_join.*node_name/);
    await web2.reboot();
    await shows(web2, 'reeve health', /alone/);
    await shows(web2, 'reeve render', /held|wait/);
    expect(web2.succeed(MEMBERS).trim()).toBe('shop1');
    expect(web2.succeed(HOSTS_FILE).trim()).toBe('lb web1');
    web2.admin.succeed(rejoin);
    await shows(lb, SERVERS, 'shop1 web1');
    await shows(web1, HOSTS_FILE, 'lb shop1');
  });

  it('reports a voter that leaves, and keeps the virtual IP when the voters are changed', async () => {
    await joinSpare();
    const address = `-set address=${VIRTUAL_IP}/32 -set interface=eth0`;
    await on([lb], `sudo reeve recipe add address ${address} -set voters=lb,web1,spare -now`);
    await shows(web1, answersAt(VIRTUAL_IP), 'web1 web2');
    await shows(spare, 'reeve duty', /owned by lb/);
    expect(await spare.admin.succeedAsync(REMOVE)).toMatch(/address.*voter|voter.*address/);
    await shows(lb, 'reeve health', /spare .* has left the cluster.*remove spare from .voters./s);
    expect(lb.run('reeve health').text).not.toContain('firewall');
    await on([lb], 'sudo reeve recipe add address -set voters=lb,web1 -now');
    await shows(lb, 'reeve health', /^OK/);
    await shows(web1, answersAt(VIRTUAL_IP), 'web1 web2');
  });

  it('splits off a cluster that shares no key, members or settings with the first', async () => {
    const keyOf = (host: Host): string => host.succeed('cat /etc/reeve/keyring');
    lb.succeed('reeve setting set color blue');
    await joinSpare();
    await shows(spare, 'reeve setting get color', 'blue');
    await expect(on([spare], 'sudo reeve init -new-cluster')).rejects.toThrow(/reeve leave/);
    expect(await spare.admin.succeedAsync('sudo reeve leave; sudo reeve init')).toMatch(
      /merge.*-new-cluster/s,
    );
    const oldKey = keyOf(spare);
    await on([spare], SPLIT);
    expect(keyOf(spare)).not.toBe(oldKey);
    expect(spare.succeed('reeve setting list')).not.toContain('color');
    spare.succeed('reeve setting set color green');
    await expect(on([spare], `sudo reeve join ${lb.address}`)).rejects.toThrow(/key/);
    await spare.reboot();
    await shows(spare, 'reeve health', /^OK/);
    expect(spare.succeed(MEMBERS).trim()).toBe('spare');
    expect(lb.succeed(MEMBERS).trim()).toBe('lb shop1 web1');
    expect(lb.succeed('reeve setting get color')).toBe('blue\n');
  });

  it('moves a host to another cluster without its settings', async () => {
    await on([spare], MOVE.replace('reeve1-…', token()));
    // The host's own value is the later one, and would win.
    await shows(spare, 'reeve setting get color', 'blue');
    expect(lb.succeed('reeve setting get color')).toBe('blue\n');
  });

  it('keeps all servers in HAProxy after an uninstall, and ends the virtual IP with its recipe', async () => {
    lb.admin.succeed(REMOVE_BACKEND);
    await shows(web1, answersAt(VIRTUAL_IP), 'web1 web2');
    lb.admin.succeed(REMOVE_VIRTUAL_IP);
    await shows(lb, `ip -o address show to ${VIRTUAL_IP}`, '');
    const uninstall = UNINSTALL.replace('apt remove', 'apt remove -y');
    await on([web1, web2], uninstall);
    await shows(lb, MEMBERS, 'lb spare');
    await on([lb], uninstall);
    expect(lb.run('command -v reeve').code).toBe(1);
    expect(lb.succeed(SERVERS).trim()).toBe('shop1 web1');
    lb.succeed('systemctl restart haproxy');
    await shows(lb, answersAt('localhost'), 'web1 web2');
  });
});
