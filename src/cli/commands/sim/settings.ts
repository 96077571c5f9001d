import { protocolOptions, readStartState } from '../../../agent/start-node.ts';
import { messageOf } from '../../../base/errors.ts';
import { systemHost } from '../../../config/host.ts';
import { loadConfig } from '../../../config/load.ts';
import { flagsForPaths } from '../../../config/read/flags.ts';
import { parseWholeJson } from '../../../config/read/json.ts';
import type { Environment } from '../../../system/programs.ts';
import { readText } from '../../../system/read-text.ts';
import { failure } from '../../command.ts';

/** What a rehearsal takes from files: a scenario, and the operator's own configuration. */

/** A scenario is a few pages at most; more is some other file named by mistake. */
const MAX_FILE_BYTES = 1 << 20;

/** The JSON value in a file. Throws a failure that says where it is no JSON. */
export function readJsonFile(path: string): unknown {
  let text: string;
  try {
    text = readText(path, MAX_FILE_BYTES);
  } catch (error) {
    const why = messageOf(error).startsWith('EISDIR')
      ? 'it is a directory; name a JSON file'
      : messageOf(error);
    throw failure(`Cannot read the scenario '${path}': ${why}`, error);
  }
  try {
    // This one knows line and column.
    parseWholeJson(text);
    return JSON.parse(text);
  } catch (error) {
    throw failure(`${path} is no JSON: ${messageOf(error)}`, error);
  }
}

/** What the nodes of a rehearsal have of an agent's configuration: everything about the protocol, tags and keys. */
export async function ownSettings(sources: readonly string[], env: Environment) {
  try {
    const { settings } = await loadConfig(flagsForPaths(sources), env, systemHost);
    const { keys, tags } = readStartState(settings, () => undefined);
    const { swim, serf } = protocolOptions(settings);
    const label = new TextEncoder().encode(settings.label);
    return {
      profile: settings.profile,
      settings: { swim: { ...swim, label }, serf, keys, tags: Object.fromEntries(tags) },
    };
  } catch (error) {
    throw failure(messageOf(error), error);
  }
}
