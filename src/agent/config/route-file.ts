import { join } from 'node:path';
import * as s from '../../api/schema.ts';
import { messageOf } from '../../base/errors.ts';
import { type Note, warning } from '../../base/notes.ts';
import type { Route } from '../../runtime/network/route.ts';
import { readFile } from '../../system/files/files.ts';
import { textOfDataFile } from '../../system/files/utf8.ts';

/** The route has its own file in the configuration directory, because an earlier release refuses an unknown key. */
export const ROUTE_FILE = 'route';

const MAX_ROUTE_BYTES = 4_096;
const ROUTE = s.object({ interface: s.text, peer: s.optional(s.text) });

/** Reads the route from the last directory that has one. An invalid file adds a warning to `notes`. */
export function readRoute(directories: readonly string[], notes: Note[]): Route | undefined {
  for (const path of directories.map((directory) => join(directory, ROUTE_FILE)).reverse()) {
    try {
      const found = readFile(path, MAX_ROUTE_BYTES);
      if (found === undefined) continue;
      const route = s.parse(ROUTE, JSON.parse(textOfDataFile(found.bytes)));
      if (route === undefined) throw new Error('it names no interface');
      return route;
    } catch (error) {
      notes.push(
        warning(
          'invalid-route',
          `cannot use ${path} (${messageOf(error)}), so the agent may advertise the wrong address. Delete the file, or repeat 'reeve join'.`,
        ),
      );
    }
  }
  return undefined;
}
