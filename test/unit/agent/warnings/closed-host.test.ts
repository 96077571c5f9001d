import { expect, it } from 'vitest';
import { reportClosedHost } from '../../../../src/agent/warnings/closed-host.ts';

function report({ retry_join = [], closedPolls = 0, isRestarted = false }) {
  let polls = 0;
  const levels: string[] = [];
  const statuses: string[] = [];
  const host = {
    clock: {
      after: (_ms, due) => {
        polls += 1;
        queueMicrotask(due);
        return () => {};
      },
    },
    cluster: { remembered: () => [] },
    config: () => ({ values: { start_join: [], retry_join, anchors: [], discover: '' } }),
    log: { write: (level) => levels.push(level) },
    plainRule: { isClosed: () => polls < closedPolls },
    stores: { isRestarted },
  };
  const manager = { showStatus: async (text) => void statuses.push(text) };
  return reportClosedHost(host, manager, new AbortController().signal).then(() => ({ levels, statuses }));
}

it.each([
  [['10.0.0.1'], 'ERR'],
  [[], 'WARN'],
])(
  'with the join addresses %j, logs at %s, and shows the fix until the host is open',
  async (retry_join, level) => {
    expect(await report({ retry_join, closedPolls: 3 })).toEqual({
      levels: [level, 'INFO'],
      statuses: [expect.stringContaining('touch /etc/reeve/plain'), ''],
    });
  },
);

it('removes the status of a closed predecessor', async () => {
  expect(await report({ isRestarted: true })).toEqual({ levels: [], statuses: [''] });
});
