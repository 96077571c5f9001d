// Reads the files that change when a unit starts or stops. This is far cheaper than a run of systemctl.

import { existsSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../base/try-or.ts';
import type { UnitProperties } from './unit-state.ts';

/** Where systemd's hierarchy is mounted with cgroup v2, and with cgroup v1. */
const CGROUP_ROOTS = ['sys/fs/cgroup', 'sys/fs/cgroup/systemd'];

export interface UnitTraces {
  /** Changes when the unit starts or stops, and when its main process exits. */
  readonly fingerprint: string;
  readonly hasProcesses: boolean;
  readonly hasMainProcess: boolean;
}

/** Returns undefined if this process cannot see the unit's control group. */
export function unitTraces(unit: UnitProperties, root = '/'): UnitTraces | undefined {
  const group = controlGroupOf(unit);
  const mount = CGROUP_ROOTS.find((path) => existsSync(join(root, path, 'system.slice')));
  if (group === undefined || mount === undefined) return undefined;
  const directory = join(root, mount, group);
  const read = (name: string): string => tryOr(() => readFileSync(join(directory, name), 'utf8'), '');
  const pids = read('cgroup.procs');
  // Only `cgroup.events` covers the processes in nested groups.
  const hasProcesses = pids !== '' || read('cgroup.events').includes('populated 1');
  const hasMainProcess = pids.split('\n').includes(unit.MainPID);
  const inode = tryOr(() => statSync(directory).ino, 0);
  // A unit that is active without a process has no control group, but it has this link.
  const invocation = tryOr(() => readlinkSync(join(root, 'run/systemd/units', `invocation:${unit.Id}`)), '');
  const fingerprint = [inode, invocation, hasProcesses, hasMainProcess].join();
  return { fingerprint, hasProcesses, hasMainProcess };
}

/** systemd reports no control group for a stopped unit, so this function derives the one that a start creates. */
function controlGroupOf({ ControlGroup, Slice, Id }: UnitProperties): string | undefined {
  if (ControlGroup !== '') return ControlGroup;
  if (Slice === '' || Id === '') return undefined;
  // The slice `a-b.slice` is inside `a.slice`.
  const words = Slice.replace(/\.slice$/, '').split('-');
  const slices = words.map((_word, index) => `${words.slice(0, index + 1).join('-')}.slice`);
  return join(...slices, Id);
}
