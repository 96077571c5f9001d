import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AGENT, nextFreePort, onFreePorts, startReeve, stopAll } from '../support/agents.ts';
import { folderOfFile } from '../support/folder.ts';
import { until } from '../support/until.ts';

/**
 * V8 accepts a code cache only under the flags with which the cache was created, and `bin/launchers/start.ts` changes those flags
 * differently for each Node.js release. A rejected cache only slows the start, so no other test would fail.
 */

const COMPILE = join(import.meta.dirname, '../../scripts/lib/write-code-cache.cts');

/**
 * Prints whether V8 accepts each bundle's cache, and under which flags a built-in module is loaded. It compares V8's hash
 * of the flags, because some builds of Node.js, such as conda-forge's, have no code cache for their built-in modules.
 */
const OBSERVER = `
  const [Module, v8, vm] = ['module', 'v8', 'vm'].map((name) => require(name));
  const defaults = v8.cachedDataVersionTag();
  const load = Module.prototype.require;
  Module.prototype.require = function (name) {
    console.error('require', name, v8.cachedDataVersionTag() === defaults ? 'default flags' : 'other flags');
    return load.call(this, name);
  };
  vm.Script = class extends vm.Script {
    constructor(text, options) {
      super(text, options);
      console.error('bundle', options.filename, this.cachedDataRejected === false ? 'cached' : 'compiled');
    }
  };`;

const folder = folderOfFile();
let output: string;

afterAll(stopAll);

beforeAll(async () => {
  // Another Node.js may have built dist/, so create the caches in a copy.
  cpSync(dirname(AGENT), join(folder, 'bin'), { recursive: true });
  const binary = join(folder, 'bin/agent.js');
  const env = { ...process.env, NODE_OPTIONS: undefined };
  execFileSync(process.execPath, ['--hash-seed=1', '--random-seed=1', COMPILE, binary, 'run'], { env });
  const observer = join(folder, 'observer.cjs');
  writeFileSync(observer, OBSERVER);
  const agent = await startReeve({
    name: 'cached',
    ...(await onFreePorts()),
    binary,
    within: [process.execPath, '--require', observer],
    args: [`-http-addr=127.0.0.1:${await nextFreePort()}`],
  });
  await until('the HTTP module', () => agent.logs().includes('require node:http '));
  output = agent.logs();
});

describe(`an agent on Node.js ${process.version}`, () => {
  it('sets only flags that V8 knows', () => {
    expect(output).not.toMatch(/unrecognized flag|illegal value/);
  });

  it('runs its bundles from their code caches', () => {
    expect(output).toMatch(/^bundle http-\S+ cached$/m);
    expect(output.match(/^bundle \S+ compiled$/gm)).toBeNull();
  });

  it("restores V8's default flags to load a built-in module, so that the module's code cache is valid", () => {
    expect(/^require node:http (.+)$/m.exec(output)?.[1]).toBe('default flags');
  });
});
