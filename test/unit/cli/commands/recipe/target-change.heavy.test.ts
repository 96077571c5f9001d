import { existsSync, readFileSync, statSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { placeholderMember } from '../../../../../src/features/render/template/listed-members.ts';
import { lostLines } from '../../../../../src/recipes/lost-lines.ts';
import { scratch } from '../../../recipes/samples.ts';
import { type Outcome, run } from '../../fake-context.ts';

const files = scratch();
const recipe = (...words: string[]): Promise<Outcome> =>
  run(['recipe', ...words, '-config-dir', files.path('conf')]);
const add = (...words: string[]): Promise<Outcome> => recipe('add', ...words, '-target', files.path('file'));

describe('recipe add with an existing target', () => {
  it.each(['nginx', 'caddy', 'twemproxy', 'prometheus', 'ssh', 'redis'])(
    '%s deletes other configuration only with -force, and keeps a private copy',
    async (name) => {
      files.put('file', 'password secret\n');
      expect(await add(name)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("'password secret'"),
      });
      expect((await add(name, '-dry-run')).stdout).toContain('\n-password secret\n');
      expect(existsSync(files.path('conf'))).toBe(false);
      const { copy } = JSON.parse((await add(name, '-force', '-json')).stdout) as { copy: string };
      expect([readFileSync(copy, 'utf8'), statSync(copy).mode & 0o777]).toEqual(['password secret\n', 0o600]);
      expect(JSON.parse((await add(name, '-json')).stdout)).toMatchObject({ copy: null });
    },
  );

  it.each([
    ['bind=:80', 'bypass'],
    ['backend=app', 'To adopt it, use -target'],
  ])('refuses %s if another file of HAProxy has it', async (option, message) => {
    files.put('file', 'global\n');
    files.put('other.cfg', 'listen app\n bind ":$PORT"\n');
    const check = `check=env PORT=80 haproxy -c -f {staged} -f ${files.path('other.cfg')}`;
    expect((await add('haproxy', '-set', check, '-set', option)).stderr).toContain(message);
  });

  it('suggests adoption if the upstream has another name', async () => {
    files.put('file', 'upstream shop { server a; }\n');
    expect((await add('nginx')).stderr).toContain('-set upstream=NAME');
  });

  it('names the existing backends if it creates another, and says how to undo that', async () => {
    const shop = 'backend shop\n server a a:80\n';
    files.put('file', shop);
    expect((await add('haproxy', '-set', 'backend=app', '-set', 'check=true')).stdout).toMatch(
      /no backend 'app'.*\(shop\)/,
    );
    files.put('file', `${shop}# BEGIN reeve haproxy\nbackend app\n# END reeve haproxy\n`);
    expect((await add('haproxy', '-dry-run')).stdout).not.toContain('no backend');
    expect((await add('haproxy', '-set', 'backend=shop')).stderr).toContain(
      'recipe remove -now -clean haproxy',
    );
    await recipe('remove', 'haproxy', '-clean');
    expect(files.text('file')).toBe(shop);
  });

  it("previews an adoption with only the target's diff", async () => {
    files.put('file', 'backend web\n# BEGIN reeve haproxy\n server a 10.0.0.1:80\n# END reeve haproxy\n');
    const { stdout } = await add('haproxy', '-set', 'check=true', '-dry-run');
    expect(stdout.match(/^\+\+\+ .*/gm)).toEqual([expect.stringContaining(files.path('file'))]);
    expect(stdout).toContain('haproxy.json would be created');
  });

  it('shows the block that it adds, and names the copy', async () => {
    files.put('file', '127.0.0.1 localhost\n');
    expect((await add('hosts')).stdout).toMatch(/\n\+# BEGIN reeve hosts\n.*hosts\.original-/s);
  });

  it('accepts the file of a removed recipe', async () => {
    files.put('file', '# Kept by reeve; changes here are lost.\nto 10.0.0.1:80\n');
    expect((await add('caddy')).code).toBe(0);
  });

  it('does not count comments, layout or entries of members as lost', () => {
    const before = '# note\n  to  a:80\nto b:80\nto other:80\n';
    expect(lostLines(before, 'to a:80\n', ['a', 'b'].map(placeholderMember))).toEqual(['to other:80']);
  });
});

describe('recipe remove -clean', () => {
  const text = 'global\n# BEGIN reeve haproxy\nlisten web\n  bind :80\n# END reeve haproxy\n';

  it('changes nothing if the file would fail its check', async () => {
    await add('haproxy', '-set', 'check=grep -q web {staged}');
    files.put('file', text);
    expect(await recipe('remove', 'haproxy', '-clean', '-force')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('fails its check'),
    });
    expect([files.text('file'), existsSync(files.path('conf/haproxy.json'))]).toEqual([text, true]);
  });

  it.each(['true', 'uninstalled-program'])(
    'names a listener that it removes, with the check %s',
    async (check) => {
      await add('haproxy', '-set', `check=${check}`);
      files.put('file', text);
      expect((await recipe('remove', 'haproxy', '-clean', '-dry-run')).stderr).toContain('listener on :80');
      expect((await recipe('remove', 'haproxy', '-clean')).stderr).toContain('listener on :80');
      expect(files.text('file')).toBe('global\n');
    },
  );

  it('removes only the markers of an adopted section', async () => {
    await add('haproxy');
    files.put(
      'conf/haproxy.json',
      files.text('conf/haproxy.json').replace('"comment"', '"missing": "adopt it", "comment"'),
    );
    files.put('file', 'backend web\n# BEGIN reeve haproxy\n server a a:80\n# END reeve haproxy\n');
    expect((await recipe('remove', 'haproxy', '-clean', '-force')).stdout).toContain('servers stay');
    expect(files.text('file')).toBe('backend web\n server a a:80\n');
  });
});
