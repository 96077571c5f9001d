import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import {
  type Daemon,
  type DaemonOptions,
  onFreePorts,
  startReeve,
  startSerf,
  stopAll,
  waitForMember,
} from '../support/agents.ts';
import { folderOfFile } from '../support/folder.ts';
import { describeWithSerf } from '../support/interop.ts';
import { until } from '../support/until.ts';

/**
 * Tests the most common features with real processes: a two-member cluster, a handler script, a rendered file and the
 * CLI. The `interop` and `e2e` suites cover each feature in depth.
 */

afterAll(stopAll);

/** Starts a reeve agent with a handler that logs events and a renderer that lists the live members. */
function startOurs(folder: string, place: Pick<DaemonOptions, 'ip' | 'ports'>): Promise<Daemon> {
  const at = (name: string): string => join(folder, name);
  writeFileSync(
    at('alive.liquid'),
    '{% for m in members %}\n{{ m.name }} {{ m.addr }}:{{ m.port }}\n{% endfor %}\n',
  );
  const config = {
    event_handlers: [`member-join,member-failed,user:deploy=${at('note.sh')}`],
    renderers: {
      alive: {
        template: at('alive.liquid'),
        target: at('alive'),
        fields: { name: 'hostname', addr: 'ip' },
        wait: { min: '100ms', max: '1s' },
      },
    },
  };
  writeFileSync(at('agent.json'), JSON.stringify(config));
  const script = `#!/bin/sh\nwhile read -r line; do echo "$SERF_EVENT $SERF_USER_EVENT $line" >> ${at('noted')}; done\n`;
  writeFileSync(at('note.sh'), script, { mode: 0o755 });
  return startReeve({ name: 'ours', ...place, args: [`-config-file=${at('agent.json')}`] });
}

function everyday(startOther: typeof startSerf): void {
  const folder = folderOfFile();
  const text = (name: string): string => readFileSync(join(folder, name), 'utf8');
  it('members join, a handler runs, a file is rendered, and the CLI reports the state', async () => {
    const [first, second] = [await onFreePorts(), await onFreePorts()];
    const ours = await startOurs(folder, first);
    const other = await startOther({ name: 'other', ...second, args: [`-join=${first.addr}`] });
    await waitForMember(ours, 'other', 'alive');
    await waitForMember(other, 'ours', 'alive');
    await until('the handler to see the join', () => /^member-join {2}other\t/m.test(text('noted')));
    await until(
      'the file to list both',
      () => text('alive') === `other ${second.addr}\nours ${first.addr}\n`,
    );

    const listed = await ours.cli(['members']);
    expect(listed.stdout).toMatch(new RegExp(`^other +${second.addr} +alive`, 'm'));
    const sent = await other.cli(['event', 'deploy', 'version 7']);
    expect(sent).toMatchObject({ code: 0, stderr: '' });
    await until('the event to reach the handler', () => text('noted').includes('user deploy version 7\n'));

    other.kill('SIGKILL');
    await waitForMember(ours, 'other', 'failed');
    await until('the handler to see the failure', () => text('noted').includes('member-failed  other\t'));
    await until('the file to lose it', () => text('alive') === `ours ${first.addr}\n`);
    expect(await ours.stop()).toBe(0);
  });
}

describe.concurrent('everyday use', () => {
  describeWithSerf('a cluster with a real Serf agent', () => {
    everyday(startSerf);
  });

  describe('a cluster of reeve agents', () => {
    everyday(startReeve);
  });
});
