import { expect, it } from 'vitest';
import { discardedLines } from '../../../../../src/features/render/file/host-lines.ts';

const NEXT = '10.0.0.1\tweb1\n';

it.each([
  ['an alias', '10.0.0.1  web1\twww\n', NEXT, ['10.0.0.1 web1 www']],
  ['a comment, after a restart', `${NEXT}# printer\n`, undefined, ['# printer']],
  ['other spacing', ' 10.0.0.1   web1 \r\n\n', NEXT, []],
  ['departed members', '10.0.0.2\tweb2.corp.test web2\nfd00::3\tweb3\n', undefined, []],
  ["an edited template's own line", '10.0.0.2 db1 db\n', '10.0.0.2\tdb1 db\n', []],
])('reports the foreign lines of a block with %s', (_title, inside, written, lines) => {
  expect(discardedLines(inside, NEXT, written)).toEqual(lines);
});
