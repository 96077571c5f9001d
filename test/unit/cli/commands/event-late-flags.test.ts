import { expect, it, vi } from 'vitest';
import { member } from '../../events/samples.ts';
import { run } from '../fake-context.ts';

vi.mock('../../../../src/system/timers.ts', async (original) => ({
  ...(await original()),
  sleep: async () => {},
}));

it.each(['-timeout=10m', '-node=web1', '-rpc-addr=x', '--'])(
  'event deploy %s -wait sends nothing',
  async (flag) => {
    const send = vi.fn();
    const { code, stderr } = await run(['event', 'deploy', flag, '-wait'], {
      client: { call: send, event: send },
    });
    expect([code, send.mock.calls]).toEqual([1, []]);
    expect(stderr).toContain('go before the name');
  },
);

it.each([
  ['event migrate -results', 'event -results migrate'],
  ['event deploy v42 --wait --json', 'event -wait -json deploy v42'],
  ['event deploy v42 --json --wait', 'event -json -wait deploy v42'],
  ['event deploy v42 -timeout', 'event -timeout=VALUE deploy v42'],
  ['query uptime --timeout 2s', 'query -timeout=2s uptime'],
])("refuses '%s', and prints '%s' instead of the usage", async (line, fixed) => {
  const connect = vi.fn();
  const { code, stdout, stderr } = await run(line.split(' '), { connect });
  expect([code, stdout, connect.mock.calls]).toEqual([1, '', []]);
  expect(stderr).toContain(`: reeve ${fixed}\n`);
});

it('sends the payload --results=PATH, which cannot be the flag', async () => {
  const members = async () => [member('web1')];
  const client = { members, membersFiltered: members, event: vi.fn(async () => {}) };
  const { code } = await run(['event', 'test', '--results=/srv/out'], { client });
  expect([code, client.event.mock.calls.length]).toEqual([0, 1]);
});

it.each([true, false])(
  'event deploy --dry-run counts down only on a terminal (%s), and then sends',
  async (showsErrors) => {
    const members = async () => [member('web1')];
    const client = { members, membersFiltered: members, event: vi.fn(async () => {}) };
    const { stderr } = await run(['event', 'deploy', '--dry-run'], { client, screen: { showsErrors } });
    expect(stderr.includes('Ctrl-C')).toBe(showsErrors);
    expect(client.event).toHaveBeenCalledOnce();
  },
);
