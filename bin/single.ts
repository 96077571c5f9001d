import { getRawAsset } from 'node:sea';
import { constants, Script } from 'node:vm';
import { lendImport, linker, tune, use } from './start.ts';

/**
 * The command as one file, with Node.js inside: the program and the code that V8 made of it before are parts of this very
 * executable, which the kernel maps into memory, and reads only where it is used.
 */

tune();

/** The main script of such a file cannot import; a module of the older kind can. */
lendImport((url) => {
  const { Module } = process.getBuiltinModule('node:module');
  const module = new Module(process.execPath) as NodeJS.Module & {
    _compile(text: string, path: string): void;
  };
  module._compile('module.exports = (url) => import(url)', process.execPath);
  return (module.exports as (url: string) => Promise<unknown>)(url);
});

/** Undefined for what the build has not put there. */
function embedded(name: string): Buffer | undefined {
  try {
    return Buffer.from(getRawAsset(name) as ArrayBuffer);
  } catch {
    return undefined;
  }
}

linker(
  (file) => {
    const cachedData = embedded(`${file}.${use}`);
    return new Script((embedded(file) as Buffer).toString('latin1'), {
      filename: file,
      ...(cachedData && { cachedData }),
      importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    });
  },
  require,
  `file://${process.execPath}`,
)();
