import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { frozenState, releasesSince } from '../../../../support/releases.ts';
import { commands, host, outcomeOf, run, spec, text } from '../samples.ts';

const isLoaded = vi.hoisted(() => vi.fn());

vi.mock('../../../../../src/features/render/reload/masters.ts', async (original) => ({
  ...(await original()),
  isLoading: () => false,
  isLoaded,
}));

it.each(releasesSince('0.9.0'))(
  'a reload that release %s left unconfirmed is awaited, and not repeated',
  async (release) => {
    const folder = frozenState(release, 'unconfirmed');
    const [master] = JSON.parse(text(join(folder, '.f.reeve-workers'))).masters;
    const renderer = spec(join(folder, 'f'), { commands: commands({ reload: ['false'] }) });
    const render = () => run(renderer, [host('a', 8)], 'server a\n');

    isLoaded.mockReturnValue(false);
    expect(await render()).toMatchObject({ unloaded: { code: 'ERR_RENDER_NOT_LOADED' }, commands: [] });
    expect(isLoaded.mock.lastCall[0]).toEqual(master);

    isLoaded.mockReturnValue(true);
    const result = await render();
    expect([outcomeOf(result), result.unloaded, result.commands]).toEqual(['confirmed', undefined, []]);
    expect(readdirSync(folder).filter((name) => !name.endsWith('lock'))).toEqual(['f']);
  },
);
