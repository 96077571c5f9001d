import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { NO_MOUNTS } from '../../support/host/mounts.ts';
import { until } from '../../support/until.ts';

/** Handlers that run as another user, on a host whose user has groups beside the first: a mount namespace with an own list. */

const IP = '127.111.3.1';

const missing = process.getuid?.() === 0 ? NO_MOUNTS : 'only root may run handlers as somebody else';
if (missing !== undefined) console.warn(`Skipped: handlers with all groups of their user, for ${missing}.`);

let folder = '';
beforeEach(() => {
  folder = folderOfTest();
});
afterEach(stopAll);

/** A copy of a file of `/etc` with more lines. */
function longer(name: string, lines: readonly string[]): void {
  writeFileSync(
    join(folder, name),
    `${readFileSync(join('/etc', name), 'utf8').trimEnd()}\n${lines.join('\n')}\n`,
  );
}

async function lines(path: string): Promise<readonly string[]> {
  await until('the handler runs', () => existsSync(path) && readFileSync(path, 'utf8').includes('end'), {
    failFast: true,
  });
  return readFileSync(path, 'utf8').split('\n');
}

describe.skipIf(missing !== undefined)('a handler with a user', () => {
  it.each(['classic', 'persistent', 'state'])(
    'has the user, the first group and every other group of that user, and none of the agent (%s)',
    async (kind) => {
      longer('passwd', ['reeve-web:x:61001:61001::/nonexistent:/bin/sh']);
      longer('group', [
        'reeve-web:x:61001:',
        'reeve-logs:x:61002:reeve-web',
        'reeve-tls:x:61003:other,reeve-web',
      ]);
      mkdirSync(join(folder, 'out'));
      chmodSync(folder, 0o711);
      chmodSync(join(folder, 'out'), 0o777);
      const out = join(folder, 'out/id');
      const run = `{ id -u; id -g; id -G; id -Gn; echo end; } > ${out}; cat > /dev/null`;
      const events = kind === 'state' ? {} : { events: ['member-join'] };
      const handlers = { h: { kind, run, user: 'reeve-web', directory: '/', ...events } };
      writeFileSync(join(folder, 'config.json'), JSON.stringify({ handlers }));
      const mounts = ['passwd', 'group'].map((name) => `mount --bind ${join(folder, name)} /etc/${name}`);
      await startReeve({
        name: 'n',
        ip: IP,
        args: [`-config-file=${join(folder, 'config.json')}`],
        within: ['unshare', '--mount', 'sh', '-c', `${mounts.join(' && ')} && exec "$@"`, 'sh'],
        env: { XDG_RUNTIME_DIR: folder },
      });
      const [uid, gid, groups, names] = await lines(out);
      expect([uid, gid]).toEqual(['61001', '61001']);
      expect(groups?.split(' ').sort()).toEqual(['61001', '61002', '61003']);
      expect(names?.split(' ').sort()).toEqual(['reeve-logs', 'reeve-tls', 'reeve-web']);
    },
  );
});
