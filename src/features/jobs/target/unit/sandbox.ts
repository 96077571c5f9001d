import { isConfined } from '../../../../system/systemd/confinement.ts';
import { SANDBOX_DROP_IN, SANDBOX_TEXT } from '../../../../system/systemd/sandbox-drop-in.ts';
import { isInService, readServiceRecord } from '../../../../system/systemd/service-record.ts';
import { UNIT_DIRECTORIES } from '../../../../system/systemd/unit-sandbox.ts';

/** The wrapper needs these to enter the job's directory and to switch to its user. The script loses them in that switch. */
const SWITCH_USER = 'CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_CHOWN CAP_DAC_READ_SEARCH';

/** True if a child of this service would run as root outside the sandbox. */
export function isOpenRootService(): boolean {
  const hasDropIn = isInService() && readServiceRecord()?.dropIns?.[SANDBOX_DROP_IN] !== undefined;
  return process.getuid?.() === 0 && !hasDropIn && !isConfined('self');
}

/** Returns the shipped sandbox as properties of a transient unit that writes its results to `directory`. */
export function sandboxProperties(directory: string, uid = 0): readonly string[] {
  return [
    ...(SANDBOX_TEXT.match(/^\w+=.*$/gm) ?? []),
    ...[...UNIT_DIRECTORIES, directory].map((path) => `ReadWritePaths=${JSON.stringify(`-${path}`)}`),
    ...(uid === 0 ? [] : [SWITCH_USER]),
  ];
}
