import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { applyKernelSetting, kernelFiles } from '../../../../../src/cli/commands/recipe/kernel-settings.ts';
import { refuseWithoutLinkDns } from '../../../../../src/cli/commands/recipe/link-dns.ts';
import { folderOfTest } from '../../../../support/folder.ts';

function contextWith(program, script) {
  const folder = folderOfTest();
  writeFileSync(join(folder, program), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const errors = [];
  const out = { error: (line) => errors.push(line) };
  return { folder, errors, out, program: 'reeve', screen: {}, env: { PATH: folder } };
}

describe('the systemd-resolved recipe', () => {
  const recipe = { name: 'systemd-resolved' };
  const target = '/etc/systemd/resolved.conf.d/reeve.conf';
  const NO_LINK_SERVER = "printf 'Global: 192.0.2.53\\nLink 2 (eth0):\\nLink 3 (docker0):\\n'";

  it('is refused if only a global server resolves outside names', async () => {
    const refused = refuseWithoutLinkDns({ recipe, target }, contextWith('resolvectl', NO_LINK_SERVER));
    await expect(refused).rejects.toThrow('No network interface has its own DNS server');
  });

  it.each([
    ['a link has a server', target, "printf 'Global:\\nLink 2 (eth0):\\nLink 3 (eth1): 192.0.2.53\\n'"],
    ['systemd-resolved does not run', target, 'exit 1'],
    ['systemd-resolved does not read the target', '/tmp/trial.conf', NO_LINK_SERVER],
  ])('is accepted if %s', async (_case, path, script) => {
    const accepted = refuseWithoutLinkDns({ recipe, target: path }, contextWith('resolvectl', script));
    await expect(accepted).resolves.toBeUndefined();
  });
});

describe('the keepalived recipe', () => {
  const request = { source: 'keepalived', name: 'mail', directory: '/etc/reeve' };

  it('loads IPVS and sets expire_nodest_conn at each boot', () => {
    expect(kernelFiles(request).map(({ path, text }) => [path, text.split('\n')[1]])).toEqual([
      ['/etc/modules-load.d/reeve-mail.conf', 'ip_vs'],
      ['/etc/sysctl.d/60-reeve-mail.conf', 'net.ipv4.vs.expire_nodest_conn = 1'],
    ]);
  });

  it('writes no files for other recipes, or in a trial', () => {
    expect(kernelFiles({ ...request, source: 'haproxy' })).toEqual([]);
    expect(kernelFiles({ ...request, directory: '/tmp/conf' })).toEqual([]);
  });

  it('applies the setting at once, after it has loaded the module', async () => {
    const context = contextWith('modprobe', '[ "$1" = ip_vs ] && /bin/mkdir -p "$PATH/net/ipv4/vs"');
    const path = join(context.folder, 'net/ipv4/vs/expire_nodest_conn');
    await applyKernelSetting(request, kernelFiles(request), context, context.folder);
    expect([readFileSync(path, 'utf8'), context.errors]).toEqual(['1\n', []]);
  });

  it('warns if the running kernel does not have the setting', async () => {
    const context = contextWith('modprobe', 'exit 1');
    await applyKernelSetting(request, kernelFiles(request), context, context.folder);
    expect(context.errors).toEqual([expect.stringContaining('Until the next boot')]);
  });
});

describe('the caddy recipe', () => {
  const request = { source: 'caddy', name: 'caddy', directory: '/etc/reeve' };

  it('sets tcp_migrate_req at once, and at each boot', async () => {
    const context = contextWith('modprobe', 'exit 1');
    const path = join(context.folder, 'net/ipv4/tcp_migrate_req');
    mkdirSync(join(context.folder, 'net/ipv4'), { recursive: true });
    writeFileSync(path, '0\n');
    const files = kernelFiles(request, context.folder);
    expect(files).toMatchObject([
      {
        path: '/etc/sysctl.d/60-reeve-caddy.conf',
        text: expect.stringMatching(/^# The recipe .*\nnet.ipv4.tcp_migrate_req = 1\n$/),
      },
    ]);
    await applyKernelSetting(request, files, context, context.folder);
    expect([readFileSync(path, 'utf8'), context.errors]).toEqual(['1\n', []]);
  });

  it('writes no file, and warns, if it cannot change that setting', async () => {
    const context = contextWith('modprobe', 'exit 1');
    expect(kernelFiles(request, context.folder)).toEqual([]);
    await applyKernelSetting({ ...request, directory: '/tmp/trial' }, [], context, context.folder);
    expect(context.errors).toEqual([]);
    await applyKernelSetting(request, [], context, context.folder);
    expect(context.errors).toEqual([expect.stringContaining('a reload of Caddy can reset new connections')]);
  });
});
