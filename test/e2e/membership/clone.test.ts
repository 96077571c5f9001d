import { execSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

describe('a clone of a state directory', () => {
  it("keeps the cluster settings under another name, but not the original's maintenance and registrations", async () => {
    const folder = folderOfTest();
    const start = (name: string, ip: string) =>
      startReeve({ name, ip, args: [`-state-dir=${join(folder, name)}`] });
    const original = await start('web1', '127.138.35.1');
    await original.cli(['services', 'register', '-name=api', '-port=9000']);
    await original.cli(['setting', 'set', 'color', 'green']);
    await original.cli(['maint', 'on', 'making an image']);
    await original.stop();
    cpSync(join(folder, 'web1'), join(folder, 'web2'), { recursive: true });

    const clone = await start('web2', '127.138.35.2');
    expect((await clone.cli(['members'])).stdout).not.toMatch(/maint=/);
    expect((await clone.cli(['services'])).stdout).not.toMatch(/api/);
    expect((await clone.cli(['setting', 'get', 'color'])).stdout).toBe('green\n');
    await until('the warning', () =>
      /\[WARN\].*node web1.*maintenance\.json, registered-services\.json/.test(clone.logs()),
    );
    await clone.stop();
    const aside = readdirSync(join(folder, 'web2', 'set-aside'), { recursive: true }).join(' ');
    expect(aside).toMatch(/maintenance\.json.*registered-services\.json/);

    const again = await start('web1', '127.138.35.1');
    expect((await again.cli(['members'])).stdout).toMatch(/maint=making an image/);
  });

  it('does not start again after it has lost the name to the original', async () => {
    const folder = folderOfTest();
    const start = (state: string, ip: string) =>
      startReeve({ name: 'web1', ip, args: [`-state-dir=${join(folder, state)}`, '-join=127.138.35.7'] });
    const voter = await startReeve({ name: 'voter', ip: '127.138.35.7' });
    await (await start('original', '127.138.35.8')).stop();
    cpSync(join(folder, 'original'), join(folder, 'copy'), { recursive: true });
    await start('original', '127.138.35.8');
    await until('the return', async () => /web1 .*alive/.test((await voter.cli(['members'])).stdout));

    const copy = await start('copy', '127.138.35.9');
    await copy.gone;
    await expect(start('copy', '127.138.35.9')).rejects.toThrow(/copy of web1, .* at 127.138.35.8:7946/);
  });
});

describe('a host from a machine image that was prepared as docs/hosts.md describes', () => {
  it("removes the original and the members that have left since from a handler's list", async () => {
    const folder = folderOfTest();
    const [hosts, state] = [join(folder, 'hosts'), join(folder, 'state')];
    const script = join(folder, 'hosts.sh');
    cpSync(join(import.meta.dirname, '../../../handlers-examples/scripts/hosts.sh'), script);
    writeFileSync(hosts, '');
    const lists = (names: string) =>
      until(
        names,
        () =>
          readFileSync(hosts, 'utf8')
            .match(/\w+(?= #)/g)
            ?.sort()
            .join(' ') === names,
      );
    const seed = '-join=127.138.35.3';
    const args = [seed, `-state-dir=${state}`, `-event-handler=*=HOSTS_FILE=${hosts} ${script}`];
    await startReeve({ name: 'stays', ip: '127.138.35.3' });
    const leaves = await startReeve({ name: 'leaves', ip: '127.138.35.4', args: [seed] });
    const original = await startReeve({ name: 'original', ip: '127.138.35.5', args });
    await lists('leaves original stays');

    await original.stop();
    const [procedure] = blocksUnder('docs/hosts.md', '### Machine images and clones', 'sh');
    execSync(/find .*/.exec(procedure)[0].replaceAll('/var/lib/reeve', state));
    expect(readdirSync(state)).toEqual(['handler-members.jsonl']);
    await leaves.cli(['leave']);

    await startReeve({ name: 'clone', ip: '127.138.35.6', args });
    await lists('clone stays');
  });
});
