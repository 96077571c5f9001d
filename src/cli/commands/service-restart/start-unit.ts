import type { KeyCheck } from '../../../agent/restart/messages.ts';
import type { Relay } from '../../../agent/restart/relay.ts';
import { runProgram } from '../../../system/programs/run-program.ts';
import { SERVICE_UNIT, systemctl, unitProperties } from '../../../system/systemd/systemctl.ts';
import { sleep } from '../../../system/timers.ts';

const MAX_START_MS = 90_000;
const MAX_LOOKUP_MS = 5_000;
const MAX_JOURNAL_LINES = 6;
const MAX_OUTPUT_BYTES = 1_048_576;
const POLL_MS = 100;

export interface StartFailure {
  readonly reason: string;
  readonly invocation: string;
}

/**
 * Starts the unit, and lets its agent take the state from the relay. After a failure the unit is stopped, so that systemd
 * does not retry.
 */
export async function startUnit(relay: Relay, keyCheck: KeyCheck): Promise<StartFailure | undefined> {
  const before = await unitProperties('InvocationID', 'User', 'DynamicUser');
  // A dynamic user has no ID before the start, so that agent rejoins from its snapshot.
  const inherits = relay.hasState && before.DynamicUser !== 'yes';
  if (inherits) await relay.awaitNew(await uidOf(before.User), keyCheck);
  else await relay.close();
  const until = performance.now() + MAX_START_MS;
  let job: 'running' | 'done' | 'failed' = 'running';
  const ended = (result: typeof job) => () => {
    job = result;
  };
  void systemctl(['restart', SERVICE_UNIT], MAX_START_MS).then(ended('done'), ended('failed'));
  // The job reports a failure only after the unit's backoff, and by then peers would declare this member failed.
  for (;;) {
    await sleep(POLL_MS);
    const state = job as 'running' | 'done' | 'failed';
    const unit = await unitProperties('InvocationID', 'ActiveState', 'Result', 'ExecMainStatus');
    const isUp = unit.ActiveState === 'active' || unit.ActiveState === 'reloading';
    if (state === 'done' && isUp && (relay.isRunning || !inherits)) return undefined;
    const hasFailed = unit.InvocationID !== before.InvocationID && unit.Result !== 'success';
    const isLate = performance.now() > until;
    if (!hasFailed && !isLate && (state === 'running' || (state === 'done' && isUp))) continue;
    const result = hasFailed ? `${unit.Result}, status ${unit.ExecMainStatus}` : `it is ${unit.ActiveState}`;
    const reason = relay.failure ?? (isLate ? `it was not ready within ${MAX_START_MS / 1_000}s` : result);
    await systemctl(['stop', '--no-block', SERVICE_UNIT]);
    // This ends the backoff, or an agent that hangs. It fails if the unit has no processes.
    await systemctl(['kill', '--signal=KILL', SERVICE_UNIT]).catch(() => undefined);
    return { reason, invocation: unit.InvocationID };
  }
}

/** Returns the reason with the first errors of that start from the journal. */
export async function explainFailure({ reason, invocation: id }: StartFailure): Promise<string> {
  const matches = [`_SYSTEMD_INVOCATION_ID=${id}`, '+', `INVOCATION_ID=${id}`];
  const text = id === '' ? '' : await outputOf(['journalctl', '--quiet', '--output=cat', ...matches]);
  const lines = text.split('\n').filter((line) => line !== '' && !/^Start(?:ing|ed) /.test(line));
  return [reason, ...lines.slice(0, MAX_JOURNAL_LINES).map((line) => `  ${line}`)].join('\n');
}

/** An unknown user counts as root, because the unit then fails anyway. */
async function uidOf(user: string): Promise<number> {
  if (/^\d*$/.test(user)) return Number(user);
  return Number(await outputOf(['id', '-u', '--', user]));
}

async function outputOf(argv: readonly string[]): Promise<string> {
  const options = { env: process.env, timeoutMs: MAX_LOOKUP_MS, keepBytes: MAX_OUTPUT_BYTES };
  return (await runProgram({ argv, ...options })).stdout;
}
