// Reads everything that the decisions of `init` and `join` depend on, so that those are pure functions.

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readKeyringFile } from '../../agent/config/files/keyring-file.ts';
import { FRAGMENT_NAME } from '../../agent/config/saved-join.ts';
import { fixable } from '../../base/message.ts';
import { hostAddresses } from '../../runtime/network/interfaces.ts';
import { EncodingError, textOfDataFile } from '../../system/files/utf8.ts';
import type { SetupRequest } from '../request.ts';
import type { AgentState, Host } from './host.ts';
import { savedPeers } from './saved-state.ts';

/** The keyring is in the configuration directory, which the unit may write to. The package's `postrm` names this file. */
const KEYRING_NAME = 'keyring';
/** The key size for AES-256. */
const KEY_BYTES = 32;

export interface Facts {
  readonly host: Host;
  /** Undefined if the agent is not running. */
  readonly agent: AgentState | undefined;
  /** Undefined if the key comes from another source, or if the mode leaves the keys as they are. */
  readonly keyringPath: string | undefined;
  /** The content of that keyring, even if the configuration does not name it yet, as after an interrupted run. */
  readonly savedKeys: readonly Uint8Array[] | undefined;
  /** The key for a new cluster. */
  readonly randomKey: Uint8Array;
  readonly fragmentPath: string;
  readonly fragment: Readonly<Record<string, unknown>>;
  readonly savedPeers: readonly { readonly name: string; readonly ip: string }[];
  readonly localIps: readonly string[];
}

export function gatherFacts(host: Host, agent: AgentState | undefined, mode: SetupRequest['mode']): Facts {
  const { directory, config, launch } = host;
  const usesKeyring = mode !== 'address' && config.encryptKey === undefined && !launch.hasHiddenKey;
  const path = resolve(launch.workingDirectory, config.values.keyring_file || join(directory, KEYRING_NAME));
  const fragmentPath = join(directory, FRAGMENT_NAME);
  return {
    host,
    agent,
    keyringPath: usesKeyring ? path : undefined,
    savedKeys: usesKeyring && existsSync(path) ? readKeyringFile(path) : undefined,
    randomKey: randomBytes(KEY_BYTES),
    fragmentPath,
    fragment: readFragment(fragmentPath),
    savedPeers: savedPeers(host),
    localIps: hostAddresses().map(({ ip }) => ip),
  };
}

export function readFragment(path: string): Record<string, unknown> {
  if (!existsSync(path)) return {};
  try {
    return { ...JSON.parse(textOfDataFile(readFileSync(path))) };
  } catch (error) {
    if (error instanceof EncodingError) throw new EncodingError(`${path}: ${error.message}`);
    throw fixable(
      `${path} is not plain JSON, and an update would lose its comments. Nothing was changed.`,
      'Give the file another name that ends in .json, and repeat this command.',
    );
  }
}
