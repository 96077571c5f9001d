// Entry point of the single executable, which includes Node.js. The program and its V8 code cache are embedded, so the
// kernel maps them into memory and reads only the pages that are used.

import { getRawAsset } from 'node:sea';
import { constants, Script } from 'node:vm';
import { lendImport, linker, tune, use } from './start.ts';

tune();

/** The main script of a single executable cannot use `import()`, but a CommonJS module can. */
lendImport((url) => {
  const { Module } = process.getBuiltinModule('node:module');
  const module = new Module(process.execPath) as NodeJS.Module & {
    _compile(text: string, path: string): void;
  };
  module._compile('module.exports = (url) => import(url)', process.execPath);
  return (module.exports as (url: string) => Promise<unknown>)(url);
});

/** Returns an asset from the executable, or undefined if the build did not embed that asset. */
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
