import { describe, expect, it } from 'vitest';
import { modulesOf, productSources, type Source } from './source.ts';

/** The code that the simulator runs. It must reach time, randomness, the network and the disk only through the platform. */
const SIMULATED =
  /^src\/(?:features\/(?:drain|duties|jobs|settings|services|maintenance|checks)|feature-api|runtime\/catalog|system\/platform)\b/;
/** The scripts and probes, which the simulator replaces, and code that only commands run. */
const REAL =
  /^src\/features\/(?:checks\/probes\/|jobs\/(?:inspect\/|signing\/|target\/unit\/|target\/(?:scripts|system|host-identity)\.ts))/;
/** Simulated agents keep their histories in memory. */
const RECORD_FILE = 'src/system/platform/record-file.ts';
const AMBIENT =
  /\b(?:performance\.now|Date\.now|new Date\(\)|Math\.random|setImmediate|process\.(?:hrtime|pid))/;
const SYSTEM_MODULES = /^node:(?:fs|os|net|dgram|child_process)|\/(?:timers|files\/files)\.ts$/;

function bypasses(source: Source, forbidden = SYSTEM_MODULES): string[] {
  const code = source.ast.text.replace(/^\s*(?:\/?\*|\/\/).*$/gm, '');
  const modules = modulesOf(source).map(({ specifier }) => specifier);
  return [...(AMBIENT.exec(code) ?? []), ...modules.filter((name) => forbidden.test(name))];
}

/** Features that also use real files, programs or sockets. They still take time and randomness from the platform. */
const ON_THE_CLOCK =
  /^src\/(?:handlers\/|features\/(?:render|dns|consul|discovery|health|why)\/|system\/scripts\/history)/;
/** Code that times a real program, lock, file or multicast socket, and that a simulation replaces as a whole. */
const REAL_TIME =
  /^src\/features\/(?:render\/file\/(?:command|lock|open-writers|stage)\.ts|discovery\/mdns\/)/;

describe('the other features', () => {
  it("use the platform's clock", () => {
    const sources = productSources().filter(({ path }) => ON_THE_CLOCK.test(path) && !REAL_TIME.test(path));
    expect(sources.length).toBeGreaterThan(80);
    const uses = sources.flatMap((source) =>
      bypasses(source, /\/timers\.ts$/).map((use) => `${source.path}: ${use}`),
    );
    expect(uses).toEqual([]);
  });
});

describe('simulated features', () => {
  it('do not bypass the platform', () => {
    const sources = productSources().filter(
      ({ path }) => SIMULATED.test(path) && !REAL.test(path) && path !== RECORD_FILE,
    );
    expect(sources.length).toBeGreaterThan(100);
    expect(sources.flatMap((source) => bypasses(source).map((use) => `${source.path}: ${use}`))).toEqual([]);
  });

  it('would be found out if they did, as the scripts of jobs are', () => {
    const scripts = productSources().filter(({ path }) => path === 'src/features/jobs/target/scripts.ts');
    expect(scripts.flatMap((source) => bypasses(source))).not.toEqual([]);
  });
});
