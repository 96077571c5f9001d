import { existsSync } from 'node:fs';
import { warn } from '../../../base/message.ts';
import { install, type PlannedFile } from '../../../recipes/install.ts';
import { pendingDropIns } from '../../../system/systemd/drop-ins.ts';
import { hasServiceUnit } from '../../../system/systemd/installed-unit.ts';
import { SANDBOX_DROP_IN } from '../../../system/systemd/sandbox-drop-in.ts';
import { readServiceRecord } from '../../../system/systemd/service-record.ts';
import { systemctl, unitProperties } from '../../../system/systemd/systemctl.ts';
import { UnitAccess } from '../../../system/systemd/unit-access.ts';
import { readUnit } from '../../../system/systemd/unit-files.ts';
import { hasReadOnlyView } from '../../../system/systemd/unit-mounts.ts';
import { type CommandContext, defineCommand, EXIT, failure, usageError } from '../../command.ts';
import { earlierFile } from '../recipe/apply.ts';
import { restartService } from '../service-restart/launch.ts';
import { restoreFiles } from '../service-restart/worker.ts';
import { ownRestrictions, planSwitch } from './plan.ts';

export const command = defineCommand({
  command: 'sandbox [on|off]',
  offers: [['on', 'off']],
  examples: [
    ['', 'Show whether the service is sandboxed'],
    ['on', 'Confine the agent and its scripts'],
    ['off', 'Let scripts do what they can do under cron'],
  ],
  describe: [
    "Shows or switches the systemd sandbox of reeve.service, which is off on a new installation. In the sandbox, the agent and its scripts have no capabilities, and can write only to reeve's directories and to the paths that drop-ins allow.",
    "Switching needs root. It writes or removes the drop-in 00-sandbox.conf, regenerates the recipes' drop-ins, and restarts a running service as 'restart -service' does: the host stays in the cluster, but its duties move to other candidates, which breaks open connections to a virtual IP. If the service does not start, the change is rolled back and the command exits 1. The command names your own drop-ins that restrict the service.",
  ].join('\n\n'),
  builder: {},
  flagsAnywhere: true,
  handler: async ({ _: [word, ...more] }, context) => {
    if (more.length > 0 || (word !== undefined && word !== 'on' && word !== 'off'))
      throw usageError("Give 'on', 'off', or no argument to show the state.");
    const unit = readUnit();
    if (unit === undefined)
      throw failure(
        'reeve.service is not installed on this host, so there is no sandbox. Install the service first.',
      );
    if (word !== undefined && process.getuid?.() !== 0)
      throw failure('Only root can switch the sandbox; use sudo.');
    const isBuiltIn = new UnitAccess(unit.text).lacks('ReadWritePaths', '/etc');
    if (isBuiltIn && word === 'off')
      throw failure(
        `The sandbox is built into ${unit.path}, so it stays on. Replace that file with the reeve.service of this release, and repeat this command.`,
      );
    for (const warning of ownRestrictions()) warn(context, warning);
    if (word !== undefined) await switchSandbox(word === 'on', context);
    context.out.line(isBuiltIn ? `The sandbox is on: it is built into ${unit.path}.` : await stateText());
    return EXIT.ok;
  },
});

/** Returns 0 if the service is not running. */
async function servicePid(): Promise<number> {
  return hasServiceUnit() ? Number((await unitProperties('MainPID')).MainPID) : 0;
}

async function stateText(): Promise<string> {
  const isOn = existsSync(SANDBOX_DROP_IN);
  const word = isOn ? 'on' : 'off';
  const pid = await servicePid();
  if (pid === 0) return `The sandbox is ${word}. The service is not running.`;
  if (isInEffect(isOn, pid)) return `The sandbox is ${word}.`;
  return `The sandbox is set to ${word}, but the service was started ${isOn ? 'without' : 'with'} it. To apply the change, run 'reeve sandbox ${word}'.`;
}

/** The mounts are checked too, because a sandbox that was built into an earlier unit is not among the drop-ins. */
function isInEffect(isOn: boolean, pid: number): boolean {
  if (readServiceRecord()?.dropIns?.[SANDBOX_DROP_IN] !== undefined) return isOn;
  return hasReadOnlyView(pid) ? isOn || ownRestrictions().length > 0 : !isOn;
}

async function switchSandbox(isOn: boolean, context: CommandContext): Promise<void> {
  const { out } = context;
  const { files, warnings } = planSwitch(isOn);
  for (const warning of warnings) warn(context, warning);
  const changes = files.filter(({ standing }) => standing !== 'same');
  const written: PlannedFile[] = [];
  let result: string | undefined;
  try {
    for (const file of changes) written.push(...(await install({ files: [file] })));
    if (await needsRestart(isOn, files)) {
      out.error(
        'Restarting the service. If this host owns duties, the restart moves them to other candidates, which breaks open connections to a virtual IP.',
      );
      result = await restartService(context, { undo: written.map(earlierFile) });
    } else if (hasServiceUnit()) await systemctl(['daemon-reload']);
  } catch (error) {
    // The restart rolls back a failed start, but not a failed write or the agent's refusal to restart.
    await restoreFiles(written.map(earlierFile));
    if (hasServiceUnit()) await systemctl(['daemon-reload']);
    out.error(`The sandbox was not turned ${isOn ? 'on' : 'off'}.`);
    throw error;
  }
  for (const { path, bytes, standing } of changes.filter(({ what }) => what === 'drop-in')) {
    const kept = standing === 'foreign' ? `; the previous version is saved as ${path}.old` : '';
    out.line(`${bytes === undefined ? 'Removed' : 'Wrote'} ${path}${kept}`);
  }
  if (result !== undefined) out.line(result);
}

async function needsRestart(isOn: boolean, files: readonly PlannedFile[]): Promise<boolean> {
  const pid = await servicePid();
  if (pid === 0) return false;
  const pending = pendingDropIns(readServiceRecord()?.dropIns ?? {});
  const isChanged = ({ path, what, standing }: PlannedFile): boolean =>
    what === 'drop-in' && (standing !== 'same' || pending.includes(path));
  return files.some(isChanged) || !isInEffect(isOn, pid);
}
