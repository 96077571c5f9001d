import { expect, it, vi } from 'vitest';
import { busyPortError } from '../../../src/agent/start/start-error.ts';
import { errorText, inOwnWords } from '../../../src/base/message.ts';
import { unreachableError } from '../../../src/cli/connect-errors.ts';
import { closedToThisUser } from '../../../src/servers/rpc/socket-path.ts';
import { pidOfPort, processText } from '../../../src/system/programs/processes.ts';
import { hasServiceUnit } from '../../../src/system/systemd/installed-unit.ts';
import { isInService, isServiceRunning } from '../../../src/system/systemd/service-record.ts';
import { systemctl } from '../../../src/system/systemd/systemctl.ts';
import { run } from './fake-context.ts';

vi.mock('../../../src/servers/rpc/socket-path.ts');
vi.mock('../../../src/system/programs/processes.ts');
vi.mock('../../../src/system/systemd/installed-unit.ts');
vi.mock('../../../src/system/systemd/service-record.ts');
vi.mock('../../../src/system/systemd/systemctl.ts');
vi.mocked(hasServiceUnit).mockReturnValue(true);

const REFUSED = new Error('dial tcp 127.0.0.1:7373: connect: connection refused');

it.each([
  ['inactive', /is not running\.\n.*enable --now reeve\n/],
  ['failed', /has failed.*\n.*journalctl/],
  ['activating', /keeps failing.*\n.*journalctl/],
  ['inactive\nJob=566', /keeps failing.*\n.*journalctl/],
  ['active', /is running, but.*\n.*-rpc-addr/],
])("explains a service that is %s, and keeps Serf's words for scripts", async (state, text) => {
  vi.mocked(systemctl).mockResolvedValue(`ActiveState=${state}\n`);
  const error = await unreachableError(REFUSED, '', {});
  expect(errorText(error, true)).toMatch(text);
  expect(errorText(error, true)).not.toMatch(/Serf|7373/);
  expect(String(inOwnWords(error))).not.toContain('Serf');
  expect(error.message).toMatch(
    RegExp(`^Error connecting to Serf agent: ${REFUSED.message}; .*-rpc-addr.*$`),
  );
});

it("advises sudo if the user cannot open the service's socket", async () => {
  vi.mocked(closedToThisUser).mockReturnValueOnce('reeve');
  expect(errorText(await unreachableError(REFUSED, '', {}), true)).toMatch(/group reeve .*\n.*sudo\.$/);
  vi.mocked(closedToThisUser).mockReturnValueOnce('');
  expect(errorText(await unreachableError(REFUSED, '', {}), true)).toContain('only root may');
});

it.each([7, 8])('blames the service for a busy port only if process %i belongs to it', (owner) => {
  vi.mocked(pidOfPort).mockReturnValue(owner);
  vi.mocked(processText).mockReturnValue(`process ${owner} (reeve)`);
  vi.mocked(isInService).mockImplementation((pid) => pid === 7);
  const error = busyPortError('ERR_START', '', new Error(), { ip: '0.0.0.0', port: 7946 });
  expect(errorText(error, true).includes('the reeve service')).toBe(owner === 7);
});

it.each(['start', 'stop'])("points from '%s' to systemctl on a host with the service", async (word) => {
  const stderr = expect.stringMatching(/^(?!.*reeve run).*systemctl/);
  expect(await run([word])).toMatchObject({ code: 127, stderr });
});

it.each([['-rpc-addr=10.0.0.2:7373'], ['web2']])(
  "does not lead from 'stop %s' to the service",
  async (word) => {
    expect((await run(['stop', word])).stderr).not.toMatch(/systemctl|sudo/);
  },
);

it.each([
  [['stop'], {}, "'reeve leave'"],
  [['stop'], { SUDO_USER: 'sre', USER: 'root' }, "'sudo reeve leave'"],
  [['start', 'web1'], {}, 'on the host that you mean'],
  [['start', '-d'], {}, 'systemctl enable'],
])('leads from %j with %j to %s', async (words, env, text) => {
  expect((await run(words, { env })).stderr).toContain(text);
});

it.each([7946, 8099])('suspects the service of an invisible owner only on the default port (%i)', (port) => {
  vi.mocked(pidOfPort).mockReturnValue(undefined);
  vi.mocked(isServiceRunning).mockReturnValue(true);
  const error = busyPortError('ERR_START', '', new Error(), { ip: '0.0.0.0', port });
  expect(errorText(error, true).includes('the reeve service')).toBe(port === 7946);
});
