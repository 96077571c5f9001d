import { accessSync, chownSync, constants, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { writeKeyringFile } from '../../../agent/config/files/keyring-file.ts';
import { systemHost } from '../../../agent/config/host.ts';
import { ROUTE_FILE } from '../../../agent/config/route-file.ts';
import { messageOf } from '../../../base/errors.ts';
import { shellWord } from '../../../base/text.ts';
import { ephemeralTags } from '../../../events/ephemeral.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { codeOf, systemText } from '../../../system/errors.ts';
import { replaceFile } from '../../../system/files/files.ts';
import { hasFlock, type Lock, lockFile } from '../../../system/files/lock.ts';
import { SERVICE_UNIT, systemctl } from '../../../system/systemd/systemctl.ts';
import { type AgentClient, type CommandContext, failure } from '../../command.ts';
import { nextStep } from '../recipe/agents.ts';
import { DEFAULT_CONFIG_DIR } from '../recipe/flags.ts';
import { refuseAbsentMember } from './absent-member.ts';
import { type AgentState, addressOf, connectTo, type Host, readHost, stateOf } from './host.ts';
import { type Plan, planSetup, refuseOtherCluster, type Wish } from './plan.ts';

/** The steps that `init` and `join TOKEN` share: check the host, write the files, and start the service. */

const LOCK_NAME = '.setup.lock';
const MAX_LOCK_WAIT_MS = 60_000;
/** The unit's own limits for stopping and starting, and a margin. */
const MAX_SERVICE_STEP_MS = 360_000;

export interface Setup extends Wish {
  /** A further check before any file is written. `ip` is the address that the host will advertise. */
  readonly check?: (host: Host, agent: AgentState | undefined, ip: string | undefined) => Promise<void>;
}

/**
 * @param finish gets a connection to the agent, or undefined if the operator has yet to start the agent with its key
 * @returns true if a file, the running service or the host's membership has changed
 */
export async function setUp(
  setup: Setup,
  context: CommandContext,
  finish: (client: AgentClient | undefined) => Promise<void>,
): Promise<boolean> {
  const directory = resolve(setup.flags['config-dir']);
  const lock = await lockDirectory(directory);
  let client: AgentClient | undefined;
  try {
    const host = await readHost(directory, context);
    const agent = await stateOf(await connectTo(host));
    if (agent === undefined) await checkOtherAgent(directory, setup, context);
    await refuseAbsentMember(host, agent);
    const plan = await planSetup(host, agent, setup);
    await setup.check?.(host, agent, plan.address.ip);
    const hasWritten = await write(plan, host, context);
    const step = stepFor(agent, setup, plan);
    const isManaged = host.launch.isService && process.getuid?.() === 0;
    if (isManaged) {
      await controlService('enable');
      if (step !== undefined) await controlService(step);
      context.out.line('The reeve service is enabled and running.');
    } else if (step !== undefined) context.out.line(instruction(step, host, context));
    if (isManaged || step === undefined || step === 'reload') {
      client = await connectTo(await readHost(directory, context));
      if (client === undefined) throw failure("The agent has stopped; 'journalctl -u reeve' shows why.");
    }
    await finish(client);
    if (hasWritten || (isManaged && step !== undefined)) return true;
    const isPeer = ({ name, status }: MemberInfo): boolean => status === 'alive' && name !== agent?.name;
    return client !== undefined && !agent?.peers.some(isPeer) && (await client.members()).some(isPeer);
  } finally {
    await client?.close();
    await lock?.release();
  }
}

async function controlService(verb: Step | 'enable'): Promise<void> {
  await systemctl([verb, SERVICE_UNIT], MAX_SERVICE_STEP_MS).catch((error: unknown) => {
    throw failure(
      `${messageOf(error)}\nThe configuration is saved. Fix the cause that 'journalctl -u reeve' shows, and repeat this command.`,
    );
  });
}

/** Creates the directory if necessary, and waits for any other `init` or `join` that uses it. */
export async function lockDirectory(directory: string): Promise<Lock | undefined> {
  try {
    mkdirSync(directory, { recursive: true, mode: 0o755 });
    accessSync(directory, constants.W_OK);
  } catch (error) {
    const fix = codeOf(error) === 'EACCES' ? 'Run the command with sudo, or choose' : 'Choose';
    throw failure(
      `Cannot write to ${directory}: ${systemText(error)}. ${fix} another directory with -config-dir.`,
    );
  }
  // Like the agent, work without a lock on a system that lacks flock.
  if (!hasFlock()) return undefined;
  const lock = await lockFile(join(directory, LOCK_NAME), directory, MAX_LOCK_WAIT_MS);
  if (lock !== undefined) return lock;
  throw failure(
    `Another 'init' or 'join' is still changing ${directory}. Repeat this command when it has ended.`,
  );
}

/** Applies the refusals to an agent that does not read the directory: the host's default agent, or that of -rpc-addr. */
async function checkOtherAgent(directory: string, { flags, token }: Setup, context: CommandContext) {
  const isNamed = flags['rpc-addr'] !== '';
  if (!isNamed && directory !== DEFAULT_CONFIG_DIR) return;
  const connecting = context.connect(flags);
  const other = await stateOf(await (isNamed ? connecting : connecting.catch(() => undefined)));
  if (other === undefined) return;
  refuseOtherCluster(other, token);
  if (token !== undefined || other.keys.length === 0) return;
  throw failure(
    `The agent '${other.name}' already has a gossip key, but does not read ${directory}. Nothing was changed. '${context.program} token' prints the join command of its cluster.`,
  );
}

/** Writes the keyring first, because a configuration that names a missing keyring does not start. */
async function write(
  { keyring, fragment, address: { route, note } }: Plan,
  { launch, directory }: Host,
  { out }: CommandContext,
): Promise<boolean> {
  if (keyring !== undefined) {
    await writeKeyringFile(keyring.path, keyring.keys);
    const owner = launch.user === '' ? undefined : systemHost.user(launch.user);
    if (owner !== undefined) chownSync(keyring.path, owner.uid, owner.gid);
    out.line(`Wrote ${keyring.path}`);
  }
  const routeFile = route && { path: join(directory, ROUTE_FILE), text: `${JSON.stringify(route)}\n` };
  const files = [routeFile, fragment].filter((file) => file !== undefined);
  for (const { path, text } of files) {
    await replaceFile(path, text, 0o644).catch((error: unknown) => {
      throw failure(`Cannot write ${path}: ${systemText(error)}. Fix the cause, and repeat this command.`);
    });
    out.line(`Wrote ${path}`);
  }
  const hasWritten = keyring !== undefined || files.length > 0;
  if (!hasWritten) out.line('The configuration is already up to date.');
  if (note !== undefined) out.line(note);
  return hasWritten;
}

type Step = 'start' | 'restart' | 'reload';

function stepFor(
  agent: AgentState | undefined,
  { tags, ephemeral = false }: Wish,
  plan: Plan,
): Step | undefined {
  if (agent === undefined) return 'start';
  // A reload changes neither the keys nor the address.
  const { ip } = plan.address;
  const moves = ip !== undefined && agent.self !== undefined && addressOf(agent.self).ip !== ip;
  if (agent.keys.length === 0 || plan.replacesKeys || moves) return 'restart';
  const lacksTag = [...tags, ...ephemeralTags(ephemeral)].some(
    ([name, value]) => agent.self?.tags.get(name) !== value,
  );
  return lacksTag || plan.fragment !== undefined ? 'reload' : undefined;
}

function instruction(step: Step, { directory, launch }: Host, { program }: CommandContext): string {
  if (launch.isService)
    return `To apply the configuration, run:\n  sudo systemctl enable reeve && sudo systemctl ${step} reeve`;
  if (step === 'reload') return `To apply the configuration, run:\n  ${nextStep(program, directory).command}`;
  const start = `${program} run -config-dir=${shellWord(directory)}`;
  return step === 'start'
    ? `No systemd unit uses this directory. To start the agent, run:\n  ${start}`
    : `The running agent (process ${launch.pid}) uses the new configuration only after a restart. Stop it, and start it again:\n  ${start}`;
}
