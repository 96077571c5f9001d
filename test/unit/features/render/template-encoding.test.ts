import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../../support/folder.ts';
import { run } from '../../cli/fake-context.ts';

const TEMPLATE = '{% for m in members %}{{ m.addr }} {{ m.name }} # Zürich\n{% endfor %}';
const MEMBERS = JSON.stringify({ members: [{ name: 'web1', addr: '10.0.0.1:7946', status: 'alive' }] });

function render(template: Buffer, members: Buffer) {
  const folder = folderOfTest();
  const file = (name: string, content: string | Buffer): string => {
    writeFileSync(join(folder, name), content, { mode: 0o644 });
    return join(folder, name);
  };
  const hosts = { template: file('t.liquid', template), target: join(folder, 'hosts') };
  const config = file('c.json', JSON.stringify({ renderers: { hosts } }));
  return run([
    'render',
    'hosts',
    '-dry-run',
    '-diff',
    '-members',
    file('m.json', members),
    '-config-file',
    config,
  ]);
}

it('renders a template and members with a byte order mark', async () => {
  expect(await render(Buffer.from(`\ufeff${TEMPLATE}`), Buffer.from(`\ufeff${MEMBERS}`))).toMatchObject({
    code: 2,
    stdout: expect.stringContaining('\n+10.0.0.1 web1 # Zürich\n'),
  });
});

it('refuses a template in UTF-16', async () => {
  expect(await render(Buffer.from(`\ufeff${TEMPLATE}`, 'utf16le'), Buffer.from(MEMBERS))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('t.liquid: the content is UTF-16'),
  });
});

it('renders a template in Latin-1', async () => {
  expect(await render(Buffer.from(TEMPLATE, 'latin1'), Buffer.from(MEMBERS))).toMatchObject({
    code: 2,
    stdout: expect.stringContaining('\n+10.0.0.1 web1 # Z'),
  });
});

it.each([
  '{% if self.tags.city == "Zürich" %}{% endif %}',
  '{% assign local = members | where: "tags.city", "Zürich" %}',
  "{% case self.name %}{% when 'Zürich' %}{% endcase %}",
])('refuses a comparison with Latin-1 text, which no UTF-8 tag equals: %s', async (code) => {
  expect(await render(Buffer.from(`# é\n${code}`, 'latin1'), Buffer.from(MEMBERS))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('t.liquid: line 2 compares a value with text that is not valid UTF-8'),
  });
});

it.each([
  '{% comment %}{% if a == "Zürich" %}{% endcomment %}',
  '{% # a == "Zürich" %}',
  '{% liquid\n  # a == "Zürich"\n%}',
  '{{ "Zürich" }} if city == "Zürich"',
])('accepts Latin-1 text that it does not compare: %s', async (code) => {
  const template = Buffer.from(`${code}\n${TEMPLATE}`, 'latin1');
  expect(await render(template, Buffer.from(MEMBERS))).toMatchObject({ code: 2 });
});
