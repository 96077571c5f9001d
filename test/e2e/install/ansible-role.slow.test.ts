import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { connectionTo, runPlaybook } from '../../support/lab/ansible.ts';
import type { Host } from '../../support/lab/host.ts';
import { debianPackage, removeDependency } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';
import { needs } from '../../support/machine.ts';

/** Applies the role to a running site, while clients send requests to both load balancers. */

const WEBS = ['web1', 'web2', 'web3'] as const;
const KEYS = [1, 2].map(() => randomBytes(32).toString('base64'));
const [BACKEND] = blocksUnder(
  'docs/configuration-management.md',
  "## Keeping reeve's block in a template",
  'jinja',
);
const SERVERS = WEBS.map((name, index) => `  server ${name} 10.0.0.${index + 3}:80 check`).join('\n');

/** A retry would hide a request to a stopped server. */
const FRONTEND = `global
  stats socket /run/haproxy/admin.sock level admin
defaults
  mode http
  retries 0
  timeout connect 5s
  timeout client 30s
  timeout server 30s
frontend site
  bind :80
`;
const BALANCER = `${FRONTEND}  default_backend app\n`;
const APP = `${FRONTEND}  bind :8080\n  http-request return content-type text/plain lf-string %H:%fp`;

const FILES = {
  'haproxy.cfg.j2': BALANCER + BACKEND.replace(/^ +server.*/m, SERVERS),
  'hosts.j2': BACKEND.replace('backend app', '127.0.0.1 localhost')
    .replaceAll('haproxy', 'hosts')
    .replace(/.*else.*\n.*\n/, ''),
  'old.sh': '#!/bin/sh\n',
  'new.sh': '#!/bin/sh\ntouch /run/deployed\n',
  'site.yml': `
- hosts: lb*
  tags: templates
  gather_facts: false
  tasks:
    - slurp: { src: "{{ item }}" }
      loop: [/etc/hosts, /etc/haproxy/haproxy.cfg]
      register: files
    - template: { src: "{{ current.item | basename }}.j2", dest: "{{ current.item }}" }
      loop: "{{ files.results }}"
      loop_control: { loop_var: current, label: "{{ current.item }}" }
- hosts: all
  gather_facts: false
  serial: "{{ batch | default('100%') }}"
  roles: [reeve]
`,
};

const webVariables = (version: string) => ({
  reeve_scripts: [`${version}.sh`],
  reeve_config: {
    tags: { role: 'web', version },
    checks: { app: { http: 'http://127.0.0.1/', interval: '1s' } },
    handlers: { deploy: { events: ['user:deploy'], run: `/etc/reeve/scripts/${version}.sh` } },
  },
});

const VIRTUAL_IP = '10.0.0.100';
const ROLLING = ['--limit=lb*', '--skip-tags=templates', '--extra-vars=batch=1'];

const addressRecipe = (check: string) => ({
  set: { address: `${VIRTUAL_IP}/32`, voters: ['lb1', 'lb2', 'web2'], checks: [check] },
});
const portCheck = (port: number) => ({ tcp: `127.0.0.1:${port}`, interval: '1s' });

const FIRST_BALANCER = {
  reeve_config: { checks: { old: portCheck(80), down: { ...portCheck(1), tag: 'down' } } },
  reeve_recipes: { hosts: {}, haproxy: { set: { backend: 'app' } }, address: addressRecipe('old') },
};

/** The check `down` fails from the start, which must not stop a play. */
const laterBalancer = (port: number) => ({
  reeve_config: {
    http_addr: '127.0.0.1:7471',
    checks: { site: portCheck(port), down: FIRST_BALANCER.reeve_config.checks.down },
  },
  reeve_recipes: { haproxy: { set: { backend: 'app', port: 8080 } }, address: addressRecipe('site') },
});

describe.runIf(canRunLab('the Ansible role'))(
  'the Ansible role',
  { timeout: 600_000, ...needs({ program: 'ansible-playbook' }) },
  () => {
    const folder = folderOfFile();
    const site = { reeve_package: '', reeve_key: KEYS[0], reeve_seeds: ['lb1', 'web3'] };
    let web = webVariables('old');
    let balancer: object = FIRST_BALANCER;
    let lab: Lab<'lb1' | 'lb2' | (typeof WEBS)[number]>;
    let loads: Load[];

    async function play(flags: readonly string[] = [], exitCode = 0): Promise<string> {
      const hosts = Object.values(lab.hosts).map((host) => [
        host.name,
        { ...connectionTo(host, folder), ...(host.name.startsWith('lb') ? balancer : web) },
      ]);
      writeFileSync(
        join(folder, 'inventory.json'),
        JSON.stringify({ all: { vars: site, hosts: Object.fromEntries(hosts) } }),
      );
      const { code, text } = await runPlaybook(folder, ['--diff', '-vvv', ...flags]);
      expect(code, text.match(/^(?:fatal|failed|ERROR)[\s\S]{0,3000}/m)?.[0]).toBe(exitCode);
      expect([...KEYS, 'reeve1-'].filter((secret) => text.includes(secret))).toEqual([]);
      return text;
    }

    async function expectWholeSite(port: number): Promise<void> {
      for (const load of loads) {
        await load.untilAnswered(WEBS.map((name) => `${name}:${port}`));
        expect((await load.report()).lost).toEqual([]);
      }
      const { keys } = JSON.parse(lab.hosts.lb1.succeed('reeve keys -list -json 2>/dev/null'));
      expect(Object.entries(keys)).toEqual([[site.reeve_key, 5]]);
    }

    beforeAll(async () => {
      site.reeve_package = debianPackage(folder);
      for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text);
      lab = await startLab(['lb1', 'lb2', ...WEBS]);
      removeDependency(lab.hosts.lb2);
      for (const host of Object.values(lab.hosts)) {
        const config = host.name.startsWith('lb') ? `${BALANCER}backend app\n${SERVERS}` : APP;
        host.succeed(`echo '${config}' >/etc/haproxy/haproxy.cfg`);
      }
      for (const host of Object.values(lab.hosts).reverse()) host.succeed('systemctl enable --now haproxy');
      loads = [lab.hosts.lb1, lab.hosts.lb2].map(
        (host) => new Load(lab.gateway, host, 20, join(folder, host.name)),
      );
    }, MAX_LAB_START_MS);
    afterAll(() => lab?.close());

    it('installs nothing in check mode', async () => {
      expect(await play(['--check', '--limit=lb1,web1'])).toMatch(/^\+.*"role": "web"/m);
      lab.hosts.web1.succeed('test ! -e /etc/reeve');
    });

    it('sets up the site, and changes nothing in a second run', async () => {
      await play();
      expect((await play()).match(/^changed: .*/gm)).toBeNull();
      // The remaining runs skip the package installation to save time.
      site.reeve_package = '';
      expect((await play(['--check', '--limit=lb1'])).match(/^changed: .*/gm)).toBeNull();
      lab.hosts.lb2.succeed('getent hosts web1');
      await expectWholeSite(80);
    });

    it('changes a tag, a handler, the port and the key, renames a check and removes a recipe, without leaving the cluster', async () => {
      const { lb2, web1 } = lab.hosts;
      web1.succeed('touch /etc/reeve/scripts/mine');
      // The balancers restart in this run, and must not use this key.
      lb2.succeed(`printf '["%s"]' "$(reeve keygen)" >/etc/reeve/keyring`);
      site.reeve_key = KEYS[1];
      web = webVariables('new');
      balancer = laterBalancer(80);
      expect(await play()).toMatch(/TASK.*Show the problems.*(?:\n.+)+check 'down' fails/);
      expect(lb2.succeed('reeve checks').match(/^\w+/gm)).toEqual(['down', 'site']);
      lb2.succeed('curl -s 127.0.0.1:7471; reeve event deploy');
      await web1.until('the new handler runs', () => web1.run('test -e /run/deployed').code === 0);
      expect(web1.succeed('ls /etc/reeve/scripts')).toBe('mine\nnew.sh\n');
      expect(lb2.succeed('reeve members').match(/version=new/g)).toHaveLength(3);
      expect(lb2.succeed('cat /etc/hosts; ls /etc/reeve')).not.toMatch(/web1|hosts\.json/);
      for (const host of Object.values(lab.hosts)) {
        const journal = host.succeed('journalctl');
        expect(journal).toContain('EventMemberJoin');
        expect(
          [...KEYS, 'EventMemberFailed', 'EventMemberLeave'].filter((text) => journal.includes(text)),
        ).toEqual([]);
      }
      await web1.reboot();
      await expectWholeSite(8080);
    });

    it('fails on a host whose configuration the new package rejects, and finishes the upgrade after the fix', async () => {
      const { web1 } = lab.hosts;
      const pending = `echo '{"nope":1}' >/etc/reeve/mine.json; ! dpkg -i /var/cache/reeve*.deb`;
      web1.succeed(pending);
      site.reeve_package = debianPackage(folder);
      expect(await play(['--limit=web1'], 2)).toContain('the new version cannot start');
      web1.succeed('rm /etc/reeve/mine.json');
      await play(['--limit=web1']);
      expect(web1.succeed('dpkg --audit')).toBe('');
      site.reeve_package = '';
    });

    it('finds a misspelt key and recipe option in check mode', async () => {
      balancer = { reeve_config: { tgas: {} }, reeve_recipes: { haproxy: { set: { prot: 80 } } } };
      expect(await play([...ROLLING, '--check'], 2)).toMatch(/reeve_config: .*tgas.*no option 'prot'/);
    });

    it('refuses the retired key', async () => {
      balancer = { ...laterBalancer(80), reeve_key: KEYS[0] };
      expect(await play(ROLLING, 2)).toContain('A rotation has removed reeve_key');
      await expectWholeSite(8080);
    });

    it('stops at the first balancer with a mistyped check, also in a second run, and the other balancer serves', async () => {
      const { lb1, lb2 } = lab.hosts;
      const isOwner = (host: Host) => host.succeed('ip address').includes(VIRTUAL_IP);
      if (!isOwner(lb1)) lb1.succeed('reeve duty move address lb1');
      await lb1.until('lb1 has the address', () => isOwner(lb1));
      const load = new Load(lab.gateway, lb2, 20, join(folder, 'virtual-ip'), VIRTUAL_IP);
      await load.untilAnswered(['web2:8080']);
      balancer = { ...laterBalancer(81), reeve_verify_timeout: 1 };
      expect(await play(ROLLING, 2)).toContain("this host, check 'site' fails");
      await lb2.until('lb2 has the address', () => isOwner(lb2));
      await load.untilAnswered(['web2:8080']);
      // Only the requests during the move may fail.
      expect((await load.report()).lost.length).toBeLessThan(20);
      expect(await play(ROLLING, 2)).toContain("this host, check 'site' fails");
      expect(lb2.succeed('reeve checks site')).toContain('passing');
      expect((await load.report()).lost).toEqual([]);
    });

    it('removes a check with its recipe, passes options as written, shows notes, and fails for a broken renderer', async () => {
      const { lb1 } = lab.hosts;
      lb1.succeed('echo text >/etc/reeve/bad.liquid');
      const tags = { canary: true, home: "it's  $HOME" };
      balancer = {
        reeve_verify_timeout: 1,
        reeve_config: {
          http_addr: '127.0.0.1:7471',
          handlers: {
            list: { events: ['member-join', 'member-leave', 'member-failed'], run: '/missing.sh' },
          },
          renderers: { bad: { template: '/etc/reeve/bad.liquid', target: '/run/bad', check: ['false'] } },
        },
        reeve_recipes: { hosts: { tags } },
      };
      const text = await play(ROLLING, 2);
      expect(text).toMatch(/TASK.*Show the warnings.*(?:\n.+)+missing\.sh.*(?:\n.+)+join/);
      expect(text).toContain("this host, renderer 'bad' fails");
      expect(lb1.succeed('reeve checks')).toContain('no checks');
      const { renderers } = JSON.parse(lb1.succeed('cat /etc/reeve/hosts.json'));
      expect(renderers.hosts.members.tags).toEqual({ ...tags, canary: 'true' });
    });
  },
);
