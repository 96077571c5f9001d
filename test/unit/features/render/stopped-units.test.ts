import { expect, it } from 'vitest';
import { StoppedUnits } from '../../../../src/features/render/stopped-units.ts';
import type { UnitState } from '../../../../src/system/systemd/unit-watch.ts';
import { commands, spec } from './samples.ts';

it.each<[UnitState, string | undefined]>([
  [{ activity: 'changing', mayBeRestarting: true }, undefined],
  [{ activity: 'changing', mayBeRestarting: false }, 'haproxy has not finished starting or stopping'],
  [{ activity: 'stopped', mayBeRestarting: false }, 'haproxy is not running'],
])('for a unit in the state %j, warns: %s', async (state, warning) => {
  const renderer = spec('/srv/lb.conf', {
    commands: commands({ reload: ['systemctl', 'reload', 'haproxy'] }),
  });
  const units = new StoppedUnits(
    { clock: { now: () => 0 }, specs: () => [renderer] },
    { statesOf: async () => new Map([['haproxy', state]]) },
  );
  await units.refresh();
  expect(units.problems(renderer)[0]?.text.split(',')[0]).toBe(warning);
  expect(units.outage()).toEqual({ name: 'haproxy', mayBeRestarting: state.mayBeRestarting });
});
