import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { loadConfig } from '../../../../src/agent/config/load.ts';
import { mergeLayers } from '../../../../src/agent/config/read/merge.ts';
import { CONFIG_KEYS, CONFIG_TABLE } from '../../../../src/agent/config/table/table.ts';
import { planReload, reload } from '../../../../src/agent/reload/reload.ts';
import { keepsIdentity } from '../../../../src/agent/restart/messages.ts';
import { savedFile, TAGS_FILE } from '../../../../src/agent/state/tags-and-keyring.ts';
import { AgentTags } from '../../../../src/feature-api/agent-tags.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { givenFlags } from '../../../support/given-flags.ts';
import { realStores } from '../../../support/real-stores.ts';
import { memoryAnnouncer } from '../fakes.ts';

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
});

const map = (object: Record<string, string>) => new Map(Object.entries(object));

function tagsOf(start: Record<string, string>, file = '') {
  const published: Record<string, string>[] = [];
  const tags = new AgentTags({
    clock: SYSTEM_CLOCK,
    tags: map(start),
    protocolVersion: 5,
    save: savedFile(realStores(), file, TAGS_FILE)?.save,
    warn: () => undefined,
  });
  tags.publishTo((changed) => {
    published.push(Object.fromEntries(changed));
    return Promise.resolve();
  });
  return { tags, published };
}

describe('tags at run time', () => {
  it('apply deletions before additions, so a key in both is set, and ignore unknown deletions', async () => {
    const { tags, published } = tagsOf({ a: '1', b: '2' });
    await tags.update(map({ a: 'new', c: '3' }), ['a', 'b', 'nope']);
    expect(published).toEqual([{ a: 'new', c: '3' }]);
    await tags.update(map({ d: '4' }), []);
    expect(published.at(-1)).toEqual({ a: 'new', c: '3', d: '4' });
  });

  it('too big are refused before the file is written, and change nothing', async () => {
    const file = join(directory, 'tags.json');
    const { tags, published } = tagsOf({ a: '1' }, file);
    await expect(tags.update(map({ big: 'x'.repeat(600) }), [])).rejects.toThrow(
      'Encoded length of tags exceeds limit of 512 bytes',
    );
    expect([existsSync(file), published, [...tags.current]]).toEqual([false, [], [['a', '1']]]);
  });

  it('are in the tags file when the command returns', async () => {
    const file = join(directory, 'tags.json');
    const { tags } = tagsOf({}, file);
    await tags.update(map({ a: '1' }), []);
    expect(readFileSync(file, 'utf8')).toBe('{\n  "a": "1"\n}');
  });

  it('take effect even if the tags file cannot be written, and the command says so', async () => {
    const { tags, published } = tagsOf({}, join(directory, 'missing/tags.json'));
    await expect(tags.update(map({ a: '1' }), [])).rejects.toThrow(
      /^Failed to write tags file: open .*; the tags are in effect/,
    );
    expect(published).toEqual([{ a: '1' }]);
  });

  it('survive a reload that does not touch them, and one that changes other tags', async () => {
    const { tags, published } = tagsOf({ role: 'web', old: 'x', kept: 'k' });
    await tags.update(map({ runtime: 'r', kept: 'changed by hand' }), []);
    const before = map({ role: 'web', old: 'x', kept: 'k' });
    expect(tags.reconfigured(before, before)).toBeUndefined();
    const after = tags.reconfigured(before, map({ role: 'db', kept: 'k' }));
    expect(Object.fromEntries(after ?? [])).toEqual({ role: 'db', kept: 'changed by hand', runtime: 'r' });
    expect(() => tags.reconfigured(map({}), map({ big: 'x'.repeat(600) }))).toThrow('exceeds limit of 512');
    expect(published).toHaveLength(1);
  });
});

describe('a reload', () => {
  const load = (...words: string[]) => loadConfig(givenFlags(words), {}, systemHost);

  it('reports which changes were applied and which need a restart', async () => {
    const before = mergeLayers(CONFIG_TABLE, []).values;
    const after = {
      ...before,
      log_level: 'DEBUG',
      bind: '127.0.0.1',
      tags: map({ a: 'b' }),
      event_handlers: [],
    };
    expect(await planReload(before, before, after)).toMatchObject({
      applied: ['tags', 'log_level'],
      needsRestart: ['bind'],
    });
    expect((await planReload(before, before, before)).unchanged).toEqual(CONFIG_KEYS);
  });

  it('reports changes that still need a restart at every later reload', async () => {
    const started = mergeLayers(CONFIG_TABLE, []).values;
    const changed = { ...started, log_level: 'DEBUG', bind: '127.0.0.1' };
    expect(await planReload(started, changed, changed)).toMatchObject({
      applied: [],
      needsRestart: ['bind'],
    });
    expect(await planReload(started, changed, started)).toMatchObject({
      applied: ['log_level'],
      needsRestart: [],
    });
  });

  it('reports a secret whose file content has changed', async () => {
    const path = join(directory, 'auth');
    writeFileSync(path, 'one', { mode: 0o600 });
    const { config } = await load(`-rpc-auth-file=${path}`);
    writeFileSync(path, 'two');
    const log: string[] = [];
    await reload({
      agent: { config, check: async () => undefined, apply: async () => [] },
      started: config,
      log: { write: (level, source, text) => void log.push(`[${level}] ${source}: ${text}`) },
      ui: memoryAnnouncer(),
      load: () => load(`-rpc-auth-file=${path}`),
    });
    expect(log.at(-1)).toBe(
      '[WARN] agent: these configuration keys changed and require a restart: rpc_auth_file',
    );
  });

  it('applies the new settings and logs what changed', async () => {
    const ui = memoryAnnouncer();
    const log: string[] = [];
    let applied: AgentConfig | undefined;
    let waiting: readonly string[] = [];
    await reload({
      started: (await load('-bind=127.0.0.1')).config,
      agent: {
        config: (await load('-bind=127.0.0.1')).config,
        check: async () => undefined,
        apply: (config, needsRestart) => {
          applied = config;
          waiting = needsRestart;
          return Promise.resolve([]);
        },
      },
      log: { write: (level, source, text) => void log.push(`[${level}] ${source}: ${text}`) },
      ui,
      load: () => load('-bind=127.0.0.2', '-log-level=warn', '-role=web'),
    });
    expect(applied?.logLevel).toBe('WARN');
    expect(waiting).toEqual(['bind']);
    expect(ui.lines).toEqual([
      '==> Reloading configuration...',
      "==> Deprecation warning: 'Role' has been replaced with 'Tags'",
    ]);
    expect(log).toEqual([
      `[INFO] agent: reloaded: role, log_level (${CONFIG_KEYS.length - 3} keys unchanged)`,
      expect.stringMatching(/^\[DEBUG\] agent: unchanged by the reload: node_name, tags, /),
      '[WARN] agent: these configuration keys changed and require a restart: bind',
    ]);
  });

  it.each([
    ['-bind=127.0.0.2', true],
    ['-advertise=127.0.0.2', true],
    ['-node=other', true],
    ['-rpc-others=all', undefined],
  ])('after %s reports whether only a stop and a start applies it', async (flag, needsStop) => {
    const { config } = await load('-bind=127.0.0.1');
    const outcome = await reload({
      started: config,
      agent: { config, check: async () => undefined, apply: async () => [] },
      log: { write: () => undefined },
      ui: memoryAnnouncer(),
      load: () => load('-bind=127.0.0.1', flag),
    });
    expect('applied' in outcome && outcome.needs_stop).toBe(needsStop);
  });

  it('of a broken configuration changes nothing and says so in one line of the log', async () => {
    const ui = memoryAnnouncer();
    const log: string[] = [];
    await reload({
      started: (await load()).config,
      agent: {
        config: (await load()).config,
        check: async () => undefined,
        apply: () => Promise.reject(new Error('must not be called')),
      },
      log: { write: (level, source, text) => void log.push(`[${level}] ${source}: ${text}`) },
      ui,
      load: () => load('-log-level=foo'),
    });
    expect(log).toEqual([
      '[ERR] agent: Failed to reload configs, nothing changed: ' +
        'Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]',
    ]);
    expect(ui.lines).toEqual([
      '==> Reloading configuration...',
      '!!! Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]',
      '!!! Failed to reload configs',
    ]);
  });

  it('reports a failure to change the tags', async () => {
    const ui = memoryAnnouncer();
    await reload({
      started: (await load()).config,
      agent: {
        config: (await load()).config,
        check: async () => undefined,
        apply: () => Promise.reject(new Error('timeout')),
      },
      log: { write: () => undefined },
      ui,
      load: () => load(),
    });
    expect(ui.lines.at(-1)).toBe('!!! Failed to update tags: timeout');
  });

  it('that would make the tags too big changes nothing', async () => {
    const ui = memoryAnnouncer();
    await reload({
      started: (await load()).config,
      agent: {
        config: (await load()).config,
        check: () => {
          throw new Error('Encoded length of tags exceeds limit of 512 bytes');
        },
        apply: () => Promise.reject(new Error('must not be called')),
      },
      log: { write: () => undefined },
      ui,
      load: () => load(),
    });
    expect(ui.lines.slice(1)).toEqual([
      '!!! Encoded length of tags exceeds limit of 512 bytes',
      '!!! Failed to reload configs',
    ]);
  });
});

it("a reload that only pins the name in use needs no restart, and returns and logs the features' notes", async () => {
  const load = (...words: string[]) =>
    loadConfig(givenFlags(['-bind=127.0.0.1:0', ...words]), {}, systemHost);
  const { config } = await load();
  const log: string[] = [];
  const outcome = await reload({
    started: config,
    agent: { config, check: async () => undefined, apply: async () => ['a note'] },
    log: { write: (_level, _source, text) => void log.push(text) },
    ui: memoryAnnouncer(),
    load: () => load(`-node=${config.nodeName}`),
  });
  expect(outcome).toMatchObject({ needs_restart: [], notes: ['a note'] });
  expect(outcome).not.toHaveProperty('needs_stop');
  expect(log).toContain('a note');
  // A restart would choose another free port.
  expect(keepsIdentity(config, config)).toBe(false);
});
