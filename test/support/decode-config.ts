import { readConfig } from '../../src/agent/config/read/decode.ts';
import type { ConfigLayer } from '../../src/agent/config/read/merge.ts';
import { CONFIG_TABLE } from '../../src/agent/config/table/table.ts';

/** The layer a configuration file states; throws what an agent would say of a wrong one. */
export function decodeConfig(path: string, text: string): ConfigLayer {
  const read = readConfig(CONFIG_TABLE, path, text);
  if ('layer' in read) return read.layer;
  throw read.error;
}
