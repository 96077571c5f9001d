import { appendFileSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { withLock } from '../../../../src/features/render/file/lock.ts';
import { withTarget } from '../../../../src/features/render/file/target.ts';
import { replaceFile } from '../../../../src/system/files/files.ts';
import { stallSync } from '../../../support/stalled-sync.ts';
import { until } from '../../../support/until.ts';
import { commands, host, outcomeOf, put, run, scratch, sh, spec, text } from './samples.ts';

const files = scratch();
const MEMBERS = [host('a', 2)];
/** The pending marker is the last file that a render syncs before the swap. */
const isMarker = (path: string): boolean => path.endsWith('.tmp');

describe('a render on a stalled disk', () => {
  it('does not roll back a change that another program made during the backup', async () => {
    const path = files.path('f');
    put(path, 'old\n');
    const stall = await stallSync(isMarker);
    const result = run(spec(path, { commands: commands({ verify: sh('exit 1') }) }), MEMBERS);
    await until(() => stall.count > 0);
    put(files.path('new'), 'theirs\n');
    renameSync(files.path('new'), path);
    stall.resume();
    expect(outcomeOf(await result)).toBe('ERR_RENDER_ROLLED_BACK');
    expect(text(path)).toBe('theirs\n');
  });

  it('leaves the file untouched if the agent stopped before the swap', async () => {
    const path = files.path('f');
    put(path, 'old\n');
    const stop = new AbortController();
    const stall = await stallSync(isMarker);
    const renderer = spec(path, { commands: commands({ reload: sh('true') }) });
    const result = run(renderer, MEMBERS, undefined, { signal: stop.signal });
    await until(() => stall.count > 0);
    stop.abort();
    stall.resume();
    expect(outcomeOf(await result)).toBe('ERR_RENDER_STOPPED');
    expect([text(path), readdirSync(files.path(''))]).toEqual(['old\n', ['f']]);
  });

  it('excludes another renderer of the file that has a different lock file', async () => {
    const path = files.path('f');
    put(path, '');
    const write = (name: string) =>
      withTarget(path, undefined, (target) =>
        withLock({ ...target, lock: files.path(`${name}.lock`) }, async () => {
          appendFileSync(path, `${name}<`);
          await run(spec(files.path(name), { commands: commands({ reload: sh('true') }) }), MEMBERS);
          appendFileSync(path, `${name}>`);
        }),
      );
    await Promise.all([write('a'), write('b')]);
    expect(text(path)).toBe('a<a>b<b>');
  });

  it('shares eight threads with the other renders, and does not delay state files', async () => {
    const stall = await stallSync((path) => path.endsWith('.reeve-new'));
    const results = Array.from({ length: 12 }, (_, index) => run(spec(files.path(`f${index}`)), MEMBERS));
    await until(() => stall.count >= 8);
    await replaceFile(files.path('state'), 'saved');
    expect([stall.count, readFileSync(files.path('state'), 'utf8')]).toEqual([8, 'saved']);
    stall.resume();
    expect(new Set((await Promise.all(results)).map(outcomeOf))).toEqual(new Set(['created']));
  });
});
