/** Everything that looks for a member's line must compare whole names and addresses: `web1` is not `web10`. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { LOADER } from '../../../src/cli/commands/recipe/loader.ts';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { blockLines } from '../../../src/features/render/adopted/lines.ts';
import { addressesOf, isListedIn, onHostOf, serverOf } from '../../../src/features/render/adopted/servers.ts';
import { hasForeignWord, splitAtBlock } from '../../../src/features/render/file/block.ts';
import { compose } from '../../../src/features/render/file/compose.ts';
import { outsideHosts } from '../../../src/features/render/file/host-lines.ts';
import { compileTemplate } from '../../../src/features/render/template/template.ts';
import { matchLine } from '../../../src/recipes/adopt/match.ts';
import { findRecipe } from '../../../src/recipes/find.ts';
import { fragmentOf } from '../../../src/recipes/options.ts';
import { templateText } from '../../../src/recipes/run-fixture.ts';
import { runAtOnce } from '../../../src/system/time-slices.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { host } from '../features/render/samples.ts';

const PAIRS = [
  { name: 'web1', address: '10.0.0.1', other: 'web10', otherAddress: '10.0.0.10' },
  { name: 'web10', address: '10.0.0.10', other: 'web1', otherAddress: '10.0.0.1' },
];

/** Returns a function that runs a shipped script for one event, and returns the file's new content. */
function handlerFor(script: string, content: string) {
  const folder = folderOfTest();
  const file = join(folder, 'file');
  writeFileSync(file, content);
  writeFileSync(join(folder, 'haproxy'), '#!/bin/sh\n', { mode: 0o755 });
  const path = join(recipeDirectory(), 'scripts', script);
  const files = { HOSTS_FILE: file, HAPROXY_CONFIG: file, HAPROXY_CFG: file };
  return (event: string, name: string, address: string): string => {
    const env = {
      ...files,
      PATH: `${folder}:${process.env['PATH']}`,
      SERF_EVENT: event,
      HAPROXY_RELOAD: 'true',
    };
    const input = `${name}\t${address}\tweb\trole=web\n`;
    const { status, stderr } = spawnSync(script.endsWith('.sh') ? 'sh' : process.execPath, [path], {
      env,
      input,
    });
    expect(status, String(stderr)).toBe(0);
    return readFileSync(file, 'utf8');
  };
}

describe.each(PAIRS)('$name and the line of $other', ({ name, address, other, otherAddress }) => {
  const member = host(name, Number(address.split('.')[3]), { role: 'web' });

  describe('in the shipped scripts', needs('Linux'), () => {
    it.each([
      ['hosts.sh', `${otherAddress} ${other} # member\n`],
      ['hosts.sh', `${otherAddress} ${other}\n`],
      ['haproxy.sh', `backend web\n    server ${other} ${otherAddress}:80 check # member\n`],
      ['haproxy.sh', `backend web\n    server ${other} ${otherAddress}:80\n`],
      ['hosts/hosts.mjs', `${otherAddress} ${other}\n`],
      ['hosts/hosts.mjs', `# BEGIN reeve members\n${otherAddress}\t${other}\n# END reeve members\n`],
      [
        'haproxy/haproxy.mjs',
        `# BEGIN reeve servers\nserver ${other} ${otherAddress}:80\n# END reeve servers\n`,
      ],
    ])('%s adds and removes only the line of the member, given %j', (script, content) => {
      const handle = handlerFor(script, content);
      const namesIn = (text: string) => text.match(/\bweb\d+/g)?.sort();
      expect(namesIn(handle('member-join', name, address))).toEqual(['web1', 'web10']);
      expect(namesIn(handle('member-leave', name, address))).toEqual([other]);
    });
  });

  /** Renders a shipped recipe for the member, and returns the content of its block. */
  function blockOf(recipeName: string, before: string, after: string, learned: Record<string, string> = {}) {
    const recipe = findRecipe(recipeDirectory(), recipeName);
    const choice = { values: new Map(), tags: undefined, learned: new Map(Object.entries(learned)) };
    const spec = LOADER.renderer(fragmentOf({ recipe, name: 'lb', directory: '/etc/reeve', choice }), 'lb');
    const present = Buffer.from(`${before}${spec.block?.begin}\n${spec.block?.end}\n${after}`);
    const template = compileTemplate('lb', templateText(recipe));
    return compose({ spec, template, self: host('me', 99), members: [member], present }).block?.content;
  }

  it('the hosts block lists the member', () => {
    expect(blockOf('hosts', `${otherAddress} ${other}\n`, '')).toContain(name);
    expect(blockOf('hosts', `${address} ${name}\n`, '')).not.toContain(name);
  });

  it('the line outside a block does not define the name of the member', () => {
    const split = splitAtBlock('hosts', `${otherAddress} ${other}\n`, { begin: '# BEGIN', end: '# END' });
    expect(hasForeignWord(split, '#', name)).toBe(false);
    expect(runAtOnce(outsideHosts(split, [member]))).toEqual([]);
  });

  it("a renderer does not take the markers of the other's block for its own", () => {
    const text = `# BEGIN ${other}\nline\n# END ${other}\n`;
    expect(
      splitAtBlock('file', text, { begin: `# BEGIN ${name}`, end: `# END ${name}` }).inside,
    ).toBeUndefined();
  });

  it('an adopted HAProxy backend lists the member', () => {
    const render = (line: string) =>
      blockOf('haproxy', `backend app\n${line}\n`, '', {
        adopted: 'app',
        resolved: 'x=10.9.9.9',
        port: '80',
      });
    expect(render(`server ${other} ${otherAddress}:80`)).toContain(`${address}:80`);
    expect(render(`server ${name} ${otherAddress}:80`)).not.toContain(`${address}:80`);
  });

  it.each([other, `${other}.example.com`, otherAddress])(
    'adoption does not match a server at %s',
    async (target) => {
      const vars = new Map([['port', '80']]);
      const [line] = blockLines(`server ${other} ${target}:80`, vars);
      const servers = [serverOf(member), serverOf({ ...member, name: `${name}.example.com` })];
      const candidates = servers.map((server) => ({ ...server, isAlive: true }));
      expect((await matchLine(line, candidates, async () => [])).server).toBeUndefined();
      expect(onHostOf(line, servers, vars)).toEqual([]);
      expect(isListedIn(new Set([other, `${target}:80`]), serverOf(member), '80')).toBe(false);
    },
  );

  it("adoption does not give the member the other's resolved address", () => {
    expect(addressesOf(name, new Map([['resolved', `${other}=${otherAddress}`]]))).toEqual([]);
  });
});
