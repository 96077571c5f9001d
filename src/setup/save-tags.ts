import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { FRAGMENT_NAME } from '../agent/config/saved-join.ts';
import { failure } from '../base/errors.ts';
import { explained } from '../servers/rpc/client/advice.ts';
import type { AgentClient } from '../servers/rpc/client/client.ts';
import { ifSupported } from '../servers/rpc/client/if-supported.ts';
import { allowLateGossip } from '../servers/rpc/client/late-gossip.ts';
import { replaceFile } from '../system/files/files.ts';
import { DEFAULT_CONFIG_DIR } from '../system/systemd/installed-unit.ts';
import type { SetupContext } from './context.ts';
import { readFragment } from './host/facts.ts';
import { connectTo, type Host, readHost, stateOf } from './host/host.ts';
import { refuseUnusable } from './plan/plan.ts';
import { lockDirectory } from './set-up.ts';

interface TagChange {
  readonly set: ReadonlyMap<string, string>;
  readonly remove: readonly string[];
  /** Empty for the directory that the agent reports. */
  readonly configDir: string;
}

/** `tags -save`: changes the tags of the agent, and of the file that `join -tag` writes. */
export async function saveTags(
  client: AgentClient,
  { set, remove, configDir }: TagChange,
  context: SetupContext,
): Promise<void> {
  const update = () =>
    explained(
      'Error setting tags',
      allowLateGossip(client.updateTags(set, remove), (text) => context.out.error(text)),
    );
  const sources = await explained('Error saving tags', ifSupported(client.call('tag-sources')));
  if (sources === undefined)
    throw failure('This agent is Serf, so nothing was changed. Edit its configuration instead.');
  if (sources.hasFile) return update();
  const directories = sources.paths.filter((path) =>
    statSync(path, { throwIfNoEntry: false })?.isDirectory(),
  );
  const directory =
    configDir || (directories.includes(DEFAULT_CONFIG_DIR) ? DEFAULT_CONFIG_DIR : directories.at(-1));
  if (directory === undefined) throw notLocal('a configuration directory');
  const lock = await lockDirectory(resolve(directory));
  try {
    const host = await readHost(resolve(directory), context);
    if ((await stateOf(await connectTo(host)))?.name !== sources.node) throw notLocal(directory);
    const path = join(host.directory, FRAGMENT_NAME);
    await refuseUnusable(host, path, set, false, []);
    for (const name of remove) if (!set.has(name)) refuseOtherSource(host, path, name);
    const before = readFragment(path);
    const kept = Object.entries(before['tags'] ?? {}).filter(([name]) => !remove.includes(name));
    const tags = Object.fromEntries([...kept, ...set]);
    // The agent rejects reserved and oversized tags before they reach the file.
    await update();
    if (isDeepStrictEqual(tags, before['tags'] ?? {})) return;
    const text = `${JSON.stringify({ ...before, tags }, null, 2)}\n`;
    await explained('The tags are in effect, but not saved', replaceFile(path, text, 0o644));
    context.out.line(`Wrote ${path}`);
    // Otherwise, `health` would report an edit that was not reloaded.
    await explained('The tags are saved and in effect, but the reload failed', client.call('reload'));
  } finally {
    await lock?.release();
  }
}

function notLocal(directory: string): Error {
  return failure(
    `The agent does not read ${directory} on this host, so nothing was changed. Set the tag in the agent's configuration.`,
  );
}

/** Throws if a deleted tag would return at the next start. */
function refuseOtherSource({ files, launch, config }: Host, path: string, tag: string): void {
  const entry = files
    .flatMap((file) => (file.path !== path && 'layer' in file.read ? file.read.layer : []))
    .find(({ key, value }) => key === 'tags' && value instanceof Map && value.has(tag));
  const isFlag = launch.flags.some(({ name, value }) => name === 'tag' && value.startsWith(`${tag}=`));
  if (entry === undefined && !isFlag && (tag !== 'role' || config.values.role === '')) return;
  const where = entry?.origin.at ?? "The agent's flags or its 'role' key";
  throw failure(`${where} would restore the tag '${tag}', so nothing was changed. Remove the tag there.`);
}
