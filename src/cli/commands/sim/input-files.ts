// Reads the simulator's input files: a scenario and an agent configuration.

import { systemHost } from '../../../agent/config/host.ts';
import { loadConfig } from '../../../agent/config/load.ts';
import { flagsForPaths } from '../../../agent/config/read/flags.ts';
import { parseWholeJson } from '../../../agent/config/read/json.ts';
import { protocolOptions, readStartState } from '../../../agent/start/node.ts';
import { messageOf } from '../../../base/errors.ts';
import { codeOf } from '../../../system/errors.ts';
import { readBytes } from '../../../system/files/read-text.ts';
import { textOfDataFile } from '../../../system/files/utf8.ts';
import type { Environment } from '../../../system/programs/run-program.ts';
import { failure } from '../../command.ts';

/** Maximum size of a scenario file. A file above this size was probably given by mistake. */
const MAX_FILE_BYTES = 1 << 20;

/** Parses a JSON file. A syntax error is reported with its position. */
export function readJsonFile(path: string): unknown {
  let text: string;
  try {
    text = textOfDataFile(readBytes(path, MAX_FILE_BYTES));
  } catch (error) {
    const why = codeOf(error) === 'EISDIR' ? 'it is a directory; name a JSON file' : messageOf(error);
    throw failure(`Cannot read the scenario '${path}': ${why}`, error);
  }
  try {
    // Check the syntax with reeve's own parser first, because that parser's error includes the line and column.
    parseWholeJson(text);
    return JSON.parse(text);
  } catch (error) {
    throw failure(`${path} is not valid JSON: ${messageOf(error)}`, error);
  }
}

/**
 * Reads an agent configuration and returns the part that applies to simulated nodes: protocol options, tags and
 * keys.
 */
export async function ownConfig(sources: readonly string[], env: Environment) {
  try {
    const { config } = await loadConfig(flagsForPaths(sources), env, systemHost);
    const { keys, tags } = readStartState(config, () => undefined);
    const { swim, serf } = protocolOptions(config);
    const label = new TextEncoder().encode(config.label);
    return {
      profile: config.profile,
      config: { swim: { ...swim, label }, serf, keys, tags: Object.fromEntries(tags) },
    };
  } catch (error) {
    throw failure(messageOf(error), error);
  }
}
