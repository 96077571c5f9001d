import { expect, it, vi } from 'vitest';
import { nginxMasters } from '../../../../../src/features/render/reload/stray-nginx.ts';
import { StoppedUnits } from '../../../../../src/features/render/stopped-units.ts';
import { RUNNING, type UnitState, type UnitWatch } from '../../../../../src/system/systemd/unit-watch.ts';
import { commands, spec } from '../samples.ts';

vi.mock('../../../../../src/features/render/reload/stray-nginx.ts', async (original) => ({
  ...(await original()),
  nginxMasters: vi.fn(),
}));

function watchOf(hasStopped: (unit: string) => boolean): Pick<UnitWatch, 'statesOf'> {
  const stateOf = (unit: string): UnitState =>
    hasStopped(unit) ? { ...RUNNING, activity: 'stopped' } : RUNNING;
  return { statesOf: async (units) => new Map([...units].map((unit) => [unit, stateOf(unit)])) };
}

it.each([
  ['nginx', 'nginx', true],
  ['nginx', 'nginx -c /etc/nginx/nginx.conf', true],
  ['nginx', '/usr/sbin/nginx -p /srv -c lb.conf -g daemon on;', true],
  ['nginx', 'nginx -c /srv/other.conf', false],
  ['nginx', '/opt/gitlab/embedded/sbin/nginx -p /var/opt/gitlab/nginx', false],
  ['nginx@standby', 'nginx', false],
  ['nginx@standby', 'nginx -c /etc/nginx/nginx.conf', false],
  ['nginx@standby', 'nginx -c /srv/lb.conf', true],
  ['haproxy', 'nginx', false],
])('while the unit %s is stopped, reports `%s`: %s', async (unit, command, isReported) => {
  vi.mocked(nginxMasters).mockReturnValue([{ pid: 42, title: `nginx: master process ${command}` }]);
  const renderer = spec('/srv/lb.conf', { commands: commands({ reload: ['systemctl', 'reload', unit] }) });
  let now = 0;
  const units = new StoppedUnits(
    { clock: { now: () => now }, specs: () => [renderer] },
    watchOf(() => now === 0),
  );
  await units.refresh();
  expect(units.strayProblem(renderer)?.text.includes('process 42') ?? false).toBe(isReported);
  expect(units.of(renderer)).toEqual(isReported ? [] : [unit]);
  now = 1_000;
  await units.refresh();
  expect(units.problems(renderer)).toEqual([]);
});

it('reports no process while another nginx unit of the command runs', async () => {
  vi.mocked(nginxMasters).mockReturnValue([{ pid: 42, title: 'nginx: master process nginx' }]);
  const reload = ['systemctl', 'try-reload-or-restart', 'openresty', 'nginx'];
  const renderer = spec('/srv/lb.conf', { commands: commands({ reload }) });
  const units = new StoppedUnits(
    { clock: { now: () => 0 }, specs: () => [renderer] },
    watchOf((unit) => unit === 'openresty'),
  );
  await units.refresh();
  expect(units.strayProblem(renderer)).toBeUndefined();
});
