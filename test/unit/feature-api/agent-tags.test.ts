import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { savedFile, TAGS_FILE } from '../../../src/agent/state/tags-and-keyring.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { AgentTags } from '../../../src/feature-api/agent-tags.ts';
import { SYSTEM_CLOCK } from '../../../src/runtime/platform.ts';
import { folderOfTest } from '../../support/folder.ts';
import { realStores } from '../../support/real-stores.ts';

const MAINT = "by this node's maintenance mode: see 'reeve maint'";
const CHECKS = "by the checks of this agent: see 'reeve checks'";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const map = (object: Record<string, string>) => new Map(Object.entries(object));

function tagsOf(given: Record<string, string>, file = '') {
  const published: Record<string, string>[] = [];
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const save = savedFile(realStores(), file, TAGS_FILE)?.save;
  const tags = new AgentTags({ clock: SYSTEM_CLOCK, tags: map(given), protocolVersion: 5, save, warn });
  const start = (): void =>
    tags.publishTo(async (all) => {
      published.push(Object.fromEntries(all));
    });
  return { tags, published, warnings, start };
}

describe('tags managed by agent features', () => {
  it("are included in the node's first announcement if they are known by then", () => {
    const { tags, published, start } = tagsOf({ role: 'web' });
    tags.keep(MAINT, map({ maint: 'new disk' }));
    expect(Object.fromEntries(tags.current)).toEqual({ role: 'web', maint: 'new disk' });
    start();
    vi.runAllTimers();
    expect(published).toEqual([]);
  });

  it('are gossiped once for all that change together', () => {
    const { tags, published, start } = tagsOf({ role: 'web' });
    start();
    tags.keep(CHECKS, map({ health: 'failing' }));
    tags.keep('by the duties', map({ duties: 'nightly' }));
    tags.keep(CHECKS, map({ health: 'failing', s3: 'ready' }));
    expect(published).toEqual([]);
    vi.runAllTimers();
    expect(published).toEqual([{ role: 'web', health: 'failing', s3: 'ready', duties: 'nightly' }]);
    tags.keep(CHECKS, map({ health: 'failing', s3: 'ready' }));
    vi.runAllTimers();
    expect(published).toHaveLength(1);
  });

  it('are sent immediately, and only once, if a caller waits for them', async () => {
    const { tags, published, start } = tagsOf({});
    start();
    tags.keep(MAINT, map({ maint: 'on' }));
    await tags.flush();
    vi.runAllTimers();
    expect(published).toEqual([{ maint: 'on' }]);
  });

  it('cannot be changed by users, who get an explanation, and are never saved in the tags file', async () => {
    const file = join(folderOfTest(), 'tags.json');
    const { tags, start } = tagsOf({}, file);
    start();
    tags.keep(CHECKS, map({ health: 'passing' }));
    await expect(tags.update(map({ health: 'failing' }), [])).rejects.toThrow(
      "Tag 'health' cannot be set manually, because it is managed by the checks of this agent: see 'reeve checks'",
    );
    await expect(tags.update(map({ a: '1' }), ['health'])).rejects.toThrow('reeve checks');
    expect(existsSync(file)).toBe(false);
    await tags.update(map({ role: 'web' }), []);
    expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual({ role: 'web' });
  });

  it('override a manually set tag, which is restored when they are removed', () => {
    const { tags, warnings } = tagsOf({ maint: 'mine' });
    tags.keep(MAINT, map({ maint: 'theirs' }));
    tags.keep(MAINT, map({ maint: 'longer' }));
    expect(warnings).toEqual([
      "Tag 'maint' is also set manually; the manual value is ignored because the tag is managed by this node's maintenance mode: see 'reeve maint'",
    ]);
    expect(tags.current.get('maint')).toBe('longer');
    tags.keep(MAINT, new Map());
    expect(tags.current.get('maint')).toBe('mine');
  });

  it('that exceed the size limit are rejected with an explanation and change nothing', () => {
    const { tags } = tagsOf({ big: 'x'.repeat(490) });
    tags.keep(MAINT, map({ maint: 'on' }));
    expect(() => tags.keep(MAINT, map({ maint: 'a reason too long' }))).toThrow(
      /^Cannot set maint=a reason too long: .*512 bytes; shorten other tags/,
    );
    expect(tags.current.get('maint')).toBe('on');
    expect(() => tags.reconfigured(new Map(), map({ more: 'y'.repeat(10) }))).toThrow('512 bytes');
  });

  it('do not fail a reload if only their broadcast is late', async () => {
    const { tags } = tagsOf({});
    tags.publishTo(() => Promise.reject(new CodedError('ERR_BROADCAST_TIMEOUT', 'timeout')));
    expect(await tags.reload(map({ version: '2' }))).toEqual([expect.stringContaining('are in effect')]);
    expect(tags.current.get('version')).toBe('2');
    await expect(tags.reload(map({ version: 'x'.repeat(600) }))).rejects.toThrow('512 bytes');
  });

  it('cause a warning if they were not broadcast in time', async () => {
    const { tags, warnings } = tagsOf({});
    tags.publishTo(() => Promise.reject(new Error('timeout waiting for update broadcast')));
    tags.keep(CHECKS, map({ health: 'failing' }));
    await vi.runAllTimersAsync();
    expect(warnings).toEqual([
      'Other members may receive the changed tags late: timeout waiting for update broadcast',
    ]);
  });
});

it('announces optional details only while they take no room from other tags', async () => {
  const { tags } = tagsOf({ k: 'x'.repeat(480) });
  tags.keep('by the jobs', map({ jobs: 'a' }), { preferred: map({ jobs: 'a.12345' }) });
  expect(tags.current.get('jobs')).toBe('a.12345');
  tags.keep(MAINT, map({ maint: 'new disk' }));
  expect(tags.current.get('jobs')).toBe('a');
  tags.keep(MAINT, new Map());
  expect(tags.current.get('jobs')).toBe('a.12345');
  await tags.update(map({ k: 'x'.repeat(498) }), []);
  expect(tags.current.get('jobs')).toBe('a');
});
