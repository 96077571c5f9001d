import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { GuardStateFile } from '../../../src/feature/guard-state.ts';
import { folderOfTest } from '../../support/folder.ts';

let folder = '';
let now = 0;
let warnings: string[] = [];
beforeEach(() => {
  folder = folderOfTest();
  now = 1_000_000;
  warnings = [];
});

const store = (stateDir = folder): GuardStateFile =>
  new GuardStateFile(
    {
      now: () => new Date(now),
      log: { write: (_level: string, _source: string, text: string) => warnings.push(text) },
      config: () => ({ values: { state_dir: stateDir } }),
    } as unknown as ConstructorParameters<typeof GuardStateFile>[0],
    'renderer',
  );

describe('the saved state of guards', () => {
  it('is restored at the next run, with ages increased by the downtime', () => {
    const foreign = { target: '/etc/hosts', lines: 3 };
    store().keep('lb', { applied: ['a', 'b'], seen: [['a', 5]], agoMs: 0, foreign });
    now += 1_000;
    const older = { applied: ['a', 'b'], seen: [['a', 1_005]], agoMs: 1_000, foreign };
    expect(store().restore('lb')).toEqual(older);
    const path = join(folder, 'guards/renderer-lb.json');
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(readdirSync(join(folder, 'guards'))).toEqual(['renderer-lb.json']);
  });

  it('does not reduce ages when the clock is set back', () => {
    store().keep('lb', { applied: ['a'], seen: [['a', 5]], agoMs: 0 });
    now -= 500_000;
    expect(store().restore('lb')).toEqual({ applied: ['a'], seen: [['a', 5]], agoMs: 0 });
  });

  it('is empty without a state directory, before the first success, or if nothing was saved', () => {
    store('').keep('lb', { applied: ['a'], seen: [], agoMs: 0 });
    store().keep('lb', undefined);
    expect([store('').restore('lb'), store().restore('lb'), warnings]).toEqual([undefined, undefined, []]);
    expect(readdirSync(folder)).toEqual([]);
  });

  it('keeps names of any spelling apart, in files of this directory', () => {
    store().keep('../x', { applied: ['a'], seen: [], agoMs: 0 });
    expect(readdirSync(join(folder, 'guards'))).toEqual(['renderer-..%2Fx.json']);
    expect(store().restore('../x')?.applied).toEqual(['a']);
  });

  it.each(['', 'null', '[]', '{"at":"x"}', '{"at":1,"applied":[1],"seen":'])(
    'starts empty and logs it if the file is %j',
    (text) => {
      store().keep('lb', { applied: ['a'], seen: [], agoMs: 0 });
      writeFileSync(join(folder, 'guards/renderer-lb.json'), text);
      expect(store().restore('lb')).toBeUndefined();
      expect(warnings[0]).toContain('guards start without the state of the previous run');
    },
  );

  it('skips entries that are not names', () => {
    store().keep('lb', { applied: ['a'], seen: [], agoMs: 0 });
    writeFileSync(
      join(folder, 'guards/renderer-lb.json'),
      '{"at":0,"applied":["a",1],"seen":[["a"],["b",2],3]}',
    );
    expect(store().restore('lb')).toMatchObject({ applied: ['a'], seen: [['b', now + 2]] });
  });

  it('that cannot be written is logged once', () => {
    writeFileSync(join(folder, 'file'), '');
    const broken = store(join(folder, 'file'));
    broken.keep('lb', { applied: [], seen: [], agoMs: 0 });
    broken.keep('lb', { applied: [], seen: [], agoMs: 0 });
    expect(warnings.length).toBe(1);
    expect(readFileSync(join(folder, 'file'), 'utf8')).toBe('');
  });
});
