import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { haproxySections, SECTION_KEYWORDS } from '../../../src/features/render/adopted/haproxy.ts';
import { findProgram } from '../../../src/recipes/checker.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs, skipWithout } from '../../support/machine.ts';

const SCRIPTS = join(import.meta.dirname, '../../../handlers-examples/scripts');
const SYSTEM_PATH = `${process.env['PATH']}:/usr/sbin`;
/** Starts with a folder that has the awk under test. */
let path = SYSTEM_PATH;
const INVALID = ['a b', '$(id)', '-x', 'a\\nb', '.*'].map((name) => `${name}\t10.0.0.9\tweb\t\n`).join('');
const web = (name: string, address: string) => `${name}\t${address}\tweb\trole=web\n`;

/** `within` is a command that runs the script, in the folder of the file. */
function handlerFor(script: string, content: string, within: readonly string[] = []) {
  const folder = folderOfTest();
  const file = join(folder, 'file');
  writeFileSync(file, content, { mode: 0o640 });
  return (event: string, input: string, reload = 'echo reloaded') => {
    const env = {
      PATH: path,
      SERF_EVENT: event,
      HOSTS_FILE: file,
      HAPROXY_CONFIG: file,
      HAPROXY_RELOAD: reload,
    };
    const { status, stdout, stderr } = spawnSync('env', [...within, join(SCRIPTS, script)], {
      cwd: folder,
      env,
      input,
      encoding: 'utf8',
    });
    expect([readdirSync(folder), statSync(file).mode & 0o777]).toEqual([['file'], 0o640]);
    return { status, stderr, isReloaded: stdout.includes('reloaded'), text: readFileSync(file, 'utf8') };
  };
}

describe.each(['gawk', 'mawk', 'original-awk', 'busybox'])('with %s', (awk) => {
  beforeEach(() => {
    skipWithout({ program: awk });
    const bin = folderOfTest();
    symlinkSync(findProgram(awk, SYSTEM_PATH) ?? awk, join(bin, 'awk'));
    path = `${bin}:${SYSTEM_PATH}`;
  });

  describe('hosts.sh', () => {
    const OWN = '127.0.0.1\tlocalhost\n192.0.2.1 gateway GW\r\n# web1\n\n';

    it('applies joins, address changes and leaves, and keeps other lines', () => {
      const handle = handlerFor('hosts.sh', OWN);
      const both = `${OWN}10.0.0.1 web1 # member\nfd00::1 web10 # member\n`;
      expect(handle('member-join', web('web1', '10.0.0.1') + web('web10', 'fd00::1')).text).toBe(both);
      for (const event of ['member-join', 'member-failed', 'user'])
        expect(handle(event, web('web1', '10.0.0.1')).text).toBe(both);
      expect(handle('member-join', web('web1', '10.0.0.2')).text).toBe(both.replace('10.0.0.1', '10.0.0.2'));
      handle('member-leave', web('web1', '10.0.0.2'));
      expect(handle('member-reap', web('web10', 'fd00::1')).text).toBe(OWN);
    });

    it.each(['10.0.0.1\tweb1# member', ' 10.0.0.1   web1\t#\tmember', '10.0.0.1 web1 #member'])(
      'updates and removes its line after another tool has reformatted it to %j',
      (line) => {
        const others = `${OWN}#10.0.0.1 web1 # member\n10.0.0.3\tweb3# member of staff\n`;
        const textAfter = (event: string) =>
          handlerFor('hosts.sh', `${others}${line}\n`)(
            event,
            web('web1', '10.0.0.2') + web('web3', '10.0.0.3'),
          ).text;
        expect(textAfter('member-update')).toBe(`${others}10.0.0.2 web1 # member\n`);
        expect(textAfter('member-leave')).toBe(others);
      },
    );

    it('fills an empty file, but never with localhost, and empties it again', () => {
      const handle = handlerFor('hosts.sh', '');
      const input = web('web1', '10.0.0.1') + web('localhost', '10.0.0.9');
      expect(handle('member-join', input).text).toBe('10.0.0.1 web1 # member\n');
      expect(handle('member-leave', input)).toMatchObject({ status: 0, text: '' });
    });

    it("keeps this host's full name in its line, and removes that line at a leave", () => {
      const bin = path.split(':')[0];
      writeFileSync(join(bin, 'uname'), '#!/bin/sh\necho web1\n', { mode: 0o755 });
      writeFileSync(join(bin, 'hostname'), '#!/bin/sh\necho web1.example.net\n', { mode: 0o755 });
      const handle = handlerFor('hosts.sh', OWN);
      const other = '10.0.0.2 web2 # member\n';
      handle('member-join', web('web1', '10.0.0.1') + web('web2', '10.0.0.2'));
      expect(handle('member-update', web('web1', '10.0.0.3')).text).toBe(
        `${OWN}10.0.0.3 web1.example.net web1 # member\n${other}`,
      );
      expect(handle('member-leave', web('web1', '10.0.0.3')).text).toBe(OWN + other);
    });

    it('updates and removes a line with a full name after the host was cloned or renamed', () => {
      const inherited = `${OWN}10.0.0.1 web1.example.net web1 # member\n`;
      const input = web('web1', '10.0.0.3');
      expect(handlerFor('hosts.sh', inherited)('member-join', input).text).toBe(
        `${OWN}10.0.0.3 web1 # member\n`,
      );
      expect(handlerFor('hosts.sh', inherited)('member-reap', input).text).toBe(OWN);
    });

    it('skips invalid names and names that other lines define', () => {
      const input = INVALID + web('localhost', '10.0.0.9') + web('gw', '10.0.0.9');
      expect(handlerFor('hosts.sh', OWN)('member-join', input)).toMatchObject({ status: 0, text: OWN });
    });
  });

  describe.runIf(spawnSync('haproxy', ['-v'], { env: { PATH: SYSTEM_PATH } }).status === 0)(
    'haproxy.sh (skipped without haproxy)',
    () => {
      const config = (servers = '') =>
        `backend web\n\tserver fixed 10.0.0.5:80\n${servers}listen other\n  bind 127.0.0.1:8080\n  server web1 10.0.0.1:81\n`;

      it('changes only its own lines in its backend, and reloads only after a change', () => {
        const handle = handlerFor('haproxy.sh', config());
        const joined = `${web('web1', '10.0.0.1')}${web('web2', 'fd00::2')}${web('same', '10.0.0.5')}db\t10.0.0.3\t\t\n${INVALID}`;
        const text = config(
          '    server web1 10.0.0.1:80 check # member\n    server web2 [fd00::2]:80 check # member\n',
        );
        expect(handle('member-join', joined)).toMatchObject({ status: 0, text, isReloaded: true });
        expect(handle('member-join', joined)).toMatchObject({ status: 0, text, isReloaded: false });
        handle('member-update', 'web2\tfd00::2\tdb\trole=db\n');
        expect(handle('member-failed', web('web1', '10.0.0.1') + web('fixed', '10.0.0.5')).text).toBe(
          config(),
        );
      });

      it('names an unmarked line only for a member that it would otherwise add', () => {
        const handle = handlerFor('haproxy.sh', config());
        expect(handle('member-join', web('same', '10.0.0.5')).stderr).toMatch(
          /server fixed 10.0.0.5:80.* same /,
        );
        expect(handle('member-failed', web('fixed', '10.0.0.5')).stderr).toBe('');
        expect(handle('member-join', 'fixed\t10.0.0.5\tdb\trole=db\n').stderr).toBe('');
        expect(handle('member-join', web('web1', '10.0.0.1')).stderr).not.toContain('HAPROXY_PORT');
      });

      const WITH_WEB1 = config('    server web1 10.0.0.1:80 check # member\n');

      it.each(['false', 'kill $PPID'])(
        'rolls back after the reload "%s", so that a retry reloads',
        (reload) => {
          const handle = handlerFor('haproxy.sh', config());
          const input = web('web1', '10.0.0.1');
          expect(handle('member-join', input, reload)).toMatchObject({ status: 1, text: config() });
          expect(handle('member-join', input)).toMatchObject({
            status: 0,
            text: WITH_WEB1,
            isReloaded: true,
          });
        },
      );

      it('omits a member while it is in maintenance', () => {
        const handle = handlerFor('haproxy.sh', config());
        const tagged = (tags: string) => `web1\t10.0.0.1\tweb\t${tags}\n`;
        expect(handle('member-join', tagged('maint=new disk,role=web')).text).toBe(config());
        expect(handle('member-update', tagged('maint=,nomaint=1,role=web')).text).toBe(WITH_WEB1);
        expect(handle('member-update', tagged('role=web,maint=1')).text).toBe(config());
      });

      it.each([
        ['has no backend web', config().replace('backend web', 'backend app')],
        ['unknown keyword', config('  nonsense\n')],
      ])('fails with "%s", and leaves the file unchanged', (error, text) => {
        const result = handlerFor('haproxy.sh', text)('member-join', web('web1', '10.0.0.1'));
        expect(result).toEqual({
          status: 1,
          text,
          isReloaded: false,
          stderr: expect.stringContaining(error),
        });
      });
    },
  );

  describe('the place of a server in haproxy.sh', () => {
    const input = web('web1', '10.0.0.1');

    /** In `layout`, NEW is the server's line after a join, and OLD is its line before. */
    function joined(layout: string) {
      const without = (marks: RegExp) =>
        `${layout}|`
          .replace(marks, '')
          .replace(/NEW|OLD/g, '    server web1 10.0.0.1:80 check # member')
          .replaceAll('|', '\n');
      // No version of HAProxy accepts all sections.
      const bin = folderOfTest();
      writeFileSync(join(bin, 'haproxy'), '#!/bin/sh\n', { mode: 0o755 });
      const handle = handlerFor('haproxy.sh', without(/NEW\|/g), [`PATH=${bin}:${path}`]);
      const result = handle('member-join', input);
      expect(result).toMatchObject({ status: 0, text: without(/OLD\|/g) });
      return { ...result, handle, empty: without(/(NEW|OLD)\|/g) };
    }

    it.each([...SECTION_KEYWORDS])(
      'is before a %s section, where the recipe also ends the backend',
      (section) => {
        expect(haproxySections(joined(`backend web|NEW|${section} x`).text)).toHaveLength(2);
      },
    );

    it.each([
      'backend "web"# site|balance first|NEW|  traces# debug',
      'backend web|NEW|.if A|.if B|listen x|.endif|.endif',
      'backend web|.if A|default-server ssl|.else|retries 1|.endif|NEW|listen x',
      '.if A|backend web|NEW|.endif|.if B|# stats|listen x|.endif',
      '.if A|backend web|NEW|.elif B|backend web|server web1 x|.else|backend web|NEW|.endif',
      '.if A|backend web from a|.else|backend web from b|.endif|default-server ssl|NEW',
      '.if A|backend web|.endif|.if B|default-server ssl|.endif|NEW',
      '.if A|backend web|NEW|listen x|.else|backend web|.endif|retries 1|NEW',
      '.if A|.if B|backend web|NEW|.endif|.else|retries 1|.endif',
      'backend web|NEW|.if A|OLD|listen x|.endif',
      'backend web|NEW|.if A|traces|.endif|OLD',
    ])('is right in "%s", also after a repeated join and a leave', (layout) => {
      const { handle, stderr, empty } = joined(layout);
      expect(stderr).toMatch(layout.includes('server web1 x') ? /^The line 'server web1 x' .*\n$/ : /^$/);
      expect(handle('member-join', input)).toMatchObject({ status: 0, isReloaded: false });
      expect(handle('member-leave', input).text).toBe(empty);
    });

    it('causes a warning if it depends on a condition, but not at the removal', () => {
      const { handle, stderr, empty } = joined(
        'backend web|.if A|default-server ssl|server a x|NEW|listen x|.endif',
      );
      expect(stderr).toContain('unused if that branch is skipped');
      expect(handle('member-leave', input)).toMatchObject({ status: 0, stderr: '', text: empty });
    });
  });

  const canMount = spawnSync('unshare', ['--mount', 'mount', '--bind', '/tmp', '/tmp']).status === 0;
  const MOUNT_FILE = 'mount --bind "$PWD/file" "$PWD/file"';
  const MOUNTS = {
    writable: MOUNT_FILE,
    'read-only': `mount --bind "$PWD" "$PWD"; ${MOUNT_FILE}; mount -o remount,bind,ro "$PWD"`,
  };

  for (const { script, program, own, line } of [
    { script: 'hosts.sh', program: 'awk', own: '10.0.0.7 a_b-c # member\n', line: '10.0.0.1 a_b.c # member' },
    {
      script: 'haproxy.sh',
      program: 'haproxy',
      own: 'listen web\n  bind 127.0.0.1:8080\n',
      line: '    server a_b.c 10.0.0.1:80 check # member',
    },
  ]) {
    describe(`the file of ${script}`, needs({ program }), () => {
      const input = web('a_b.c', '10.0.0.1');
      const text = `${own}${line}\n`;

      it.each(['', '\r\n', ' \t\n'])('loses a marked line that ends in %j when the member leaves', (end) => {
        expect(handlerFor(script, own + line + end)('member-leave', input).text).toBe(own);
      });

      it('stays unchanged if the new content cannot be synced', () => {
        const bin = folderOfTest();
        writeFileSync(join(bin, 'sync'), '#!/bin/sh\ncat "$2" >&2; exit 1\n', { mode: 0o755 });
        const result = handlerFor(script, own, [`PATH=${bin}:${path}`])('member-join', input);
        expect(result).toMatchObject({ status: 1, text: own, stderr: expect.stringContaining(text) });
      });

      it.runIf(canMount).each(Object.entries(MOUNTS))(
        'can be a mount point in a %s directory',
        (_, mount) => {
          const handle = handlerFor(script, own, ['unshare', '--mount', 'sh', '-ec', `${mount}; exec "$0"`]);
          expect(handle('member-join', input)).toMatchObject({ status: 0, text });
          if (script === 'haproxy.sh')
            expect(handle('member-leave', input, 'false')).toMatchObject({ status: 1, text });
          expect(handle('member-leave', input)).toMatchObject({ status: 0, text: own });
        },
      );
    });
  }
});
