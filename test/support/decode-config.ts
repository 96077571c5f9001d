import { readConfig } from '../../src/agent/config/read/decode.ts';
import type { ConfigLayer } from '../../src/agent/config/read/merge.ts';
import { CONFIG_TABLE } from '../../src/agent/config/table/table.ts';

/** Decodes a configuration file into a layer. Throws the error that an agent reports for an invalid file. */
export function decodeConfig(path: string, text: string): ConfigLayer {
  const read = readConfig(CONFIG_TABLE, path, text);
  if ('layer' in read) return read.layer;
  throw read.error;
}
