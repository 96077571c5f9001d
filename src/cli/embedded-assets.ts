import { createHash } from 'node:crypto';
import { lstatSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { getRawAsset, isSea } from 'node:sea';
import { gunzipSync } from 'node:zlib';

/** File contents by relative path. */
export type Files = ReadonlyMap<string, Uint8Array>;

export const isSingleExecutable: () => boolean = isSea;

/** Reads a directory that is embedded in the single executable. */
export function embeddedFiles(name: 'page' | 'recipes'): Files {
  const packed = Buffer.from(getRawAsset(name) as ArrayBuffer);
  const texts = JSON.parse(gunzipSync(packed).toString('latin1')) as Readonly<Record<string, string>>;
  return new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text, 'latin1')]));
}

/**
 * Unpacks the embedded recipes to a directory, so that checker programs and users can read the recipes. The
 * recipes are unpacked into the user's cache once per release. If the cache is not writable, the recipes are
 * unpacked for the current command only.
 */
export function unpackedRecipes(): string {
  const cache =
    process.getuid?.() === 0 ? '/var/cache' : process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache');
  const digest = createHash('sha256').update(Buffer.from(getRawAsset('recipes') as ArrayBuffer));
  const parent = join(cache, 'reeve');
  const folder = join(parent, `recipes-${digest.digest('hex').slice(0, 12)}`);
  if (isOurs(folder)) return folder;
  try {
    mkdirSync(parent, { recursive: true, mode: 0o755 });
    const stage = mkdtempSync(join(parent, '.new-'));
    process.once('exit', () => rmSync(stage, { recursive: true, force: true }));
    write(embeddedFiles('recipes'), stage);
    const all = readdirSync(parent).flatMap((name) =>
      name.startsWith('recipes-') ? join(parent, name) : [],
    );
    // A concurrent command may have unpacked this release in the meantime, and be reading it.
    for (const path of all)
      if (path !== folder || !isOurs(folder)) rmSync(path, { recursive: true, force: true });
    renameSync(stage, folder);
    if (isOurs(folder)) return folder;
  } catch {
    // A concurrent command may already have unpacked the recipes. Otherwise, the code below unpacks the
    // recipes to a temporary directory.
    if (isOurs(folder)) return folder;
  }
  const temporary = mkdtempSync(join(tmpdir(), 'reeve-recipes-'));
  process.once('exit', () => rmSync(temporary, { recursive: true, force: true }));
  write(embeddedFiles('recipes'), temporary);
  return temporary;
}

/**
 * True if no other user could have written to the directory. The check is needed because recipes are installed as agent
 * configuration.
 */
function isOurs(folder: string): boolean {
  const found = [dirname(folder), folder].map((path) => lstatSync(path, { throwIfNoEntry: false }));
  return found.every(
    (status) => status?.isDirectory() && status.uid === process.getuid?.() && (status.mode & 0o022) === 0,
  );
}

function write(files: Files, folder: string): void {
  for (const [path, bytes] of files) {
    mkdirSync(join(folder, dirname(path)), { recursive: true, mode: 0o755 });
    writeFileSync(join(folder, path), bytes, {
      mode: bytes[0] === 0x23 && bytes[1] === 0x21 ? 0o755 : 0o644,
    });
  }
}
