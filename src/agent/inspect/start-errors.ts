import { statSync } from 'node:fs';
import { CodedError } from '../../base/errors.ts';
import { requireStateDirectory } from '../../features/jobs/config.ts';
import { refuseNoSnapshot } from '../../runtime/snapshot/disk.ts';
import { checkSocketPath } from '../../servers/rpc/server/listener.ts';
import { KEY_SIZES } from '../../wire/keyring.ts';
import type { AgentConfig } from '../config/config.ts';
import type { ConfigKey } from '../config/table/table.ts';
import { nodeConfigErrors, readStartState, type StartState } from '../start/node.ts';
import { rpcPort } from '../start/rpc-server.ts';

/** An error that would prevent startup, with the configuration keys that may have caused the error. */
export interface StartError {
  readonly keys: readonly ConfigKey[];
  readonly error: CodedError;
}

/** Maps each startup error code to the configuration keys that can cause the error. */
const KEYS: Readonly<Record<string, readonly ConfigKey[]>> = {
  ERR_KEYRING_FILE: ['keyring_file'],
  ERR_TAGS_FILE: ['tags_file'],
  ERR_CONFIG_EXCLUSIVE: ['tags_file', 'keyring_file'],
  ERR_JOB_STATE_DIR: ['jobs'],
  ERR_PROTOCOL_VERSION: ['protocol'],
  ERR_USER_EVENT_LIMIT: ['user_event_size_limit'],
  ERR_NODE_NAME: ['node_name'],
  ERR_TAGS_SIZE: ['tags', 'tags_file'],
  ERR_ADDRESS: ['cidrs_allowed'],
};

/** Predicts the errors that this configuration would cause at startup, without opening or changing anything. */
export function startErrors(config: AgentConfig): readonly StartError[] {
  const { values } = config;
  const errors: StartError[] = [];
  const check = (work: () => void, keys?: readonly ConfigKey[]): void => {
    try {
      work();
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      const known = error.code === 'ERR_SETUP' && error.cause instanceof CodedError ? error.cause : error;
      errors.push({ error: known, keys: keys ?? KEYS[known.code] ?? [] });
    }
  };
  check(() => refuseNoDirectory(values.state_dir), ['state_dir']);
  // The service supplies a state directory, so a missing one must not hide errors in the keyring and tags files.
  check(() => requireStateDirectory(config.jobs, values.state_dir));
  let state: StartState = { tags: config.tags, keys: [] };
  check(() => {
    state = readStartState({ ...config, jobs: [] }, () => undefined);
  });
  check(() => refuseKeySize(config.encryptKey), ['encrypt_key', 'encrypt_key_file']);
  check(() => refuseNoSnapshot(values.snapshot_path), ['snapshot_path']);
  for (const error of nodeConfigErrors(config, state)) errors.push({ error, keys: KEYS[error.code] ?? [] });
  check(() => rpcPort(values.rpc_addr), ['rpc_addr']);
  check(() => values.rpc_socket === '' || checkSocketPath(values.rpc_socket), ['rpc_socket']);
  return errors;
}

function refuseNoDirectory(path: string): void {
  if (path === '' || statSync(path, { throwIfNoEntry: false })?.isDirectory() !== false) return;
  throw new CodedError('ERR_STATE_DIR', `State directory '${path}': not a directory`);
}

function refuseKeySize(key: Uint8Array | undefined): void {
  if (key === undefined || key.length === 0 || KEY_SIZES.includes(key.length)) return;
  throw new CodedError(
    'ERR_KEY_SIZE',
    `Invalid encryption key: key size must be 16, 24 or 32 bytes, but this key decodes to ${key.length}, so an agent cannot start with it. Give the cluster's whole key in base64, as 'reeve keygen' prints it`,
  );
}
