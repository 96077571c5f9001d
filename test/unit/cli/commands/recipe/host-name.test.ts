import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  hostNameWarning,
  reverseNameWarning,
  warnOfCloudInit,
} from '../../../../../src/cli/commands/recipe/host-name.ts';
import { folderOfTest } from '../../../../support/folder.ts';

it.each([
  ['a', 'a.corp.test', '', /prints a instead of a.corp.test.*-set domain=corp.test$/],
  ['a', 'b.corp.test', 'x.test', /prints a.x.test .*'127.0.1.1 b.corp.test a'/],
  ['a', 'a.corp.test', 'corp.test', /^$/],
  ['a.corp.test', 'a.corp.test', 'corp.test', /^$/],
  ['a', '', '', /^$/],
])('host %j with the full name %j and the domain %j gets the warning %s', (host, full, domain, expected) => {
  expect(hostNameWarning(host, full, domain)?.join(' ') ?? '').toMatch(expected);
});

it.each([
  ['WEB2.corp.test', '', /-set domain=corp.test$/],
  ['web2.corp.test', 'corp.test', /^$/],
  ['web2', '', /^$/],
  ['ip-10-0-0-2.cloud.test', '', /^$/],
])('web2 with the reverse name %j and the domain %j gets the warning %s', (full, domain, expected) => {
  expect(reverseNameWarning('web2', full, domain)?.join(' ') ?? '').toMatch(expected);
});

it.each([
  ['hosts', "# Your system has configured 'manage_etc_hosts' as True.\n", 'new', /update_etc_hosts/],
  ['hosts', "# Your system has configured 'manage_etc_hosts' as True.\n", 'same', /^$/],
  ['hosts', '127.0.0.1 localhost\n', 'new', /^$/],
  ['haproxy', '# manage_etc_hosts\n', 'new', /^$/],
])(
  'the recipe %s on the file %j, with %s files, gets the warning %s',
  (name, content, standing, expected) => {
    const target = join(folderOfTest(), 'hosts');
    writeFileSync(target, content);
    const lines = [];
    warnOfCloudInit(
      { recipe: { name }, target, files: [{ standing }] },
      { env: {}, screen: {}, out: { error: (line) => lines.push(line) } },
    );
    expect(lines.join()).toMatch(expected);
  },
);
