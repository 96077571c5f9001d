import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { uncoveredFor } from '../../../../src/features/render/uncovered.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { member } from '../../../support/member.ts';

const SERVER = '  server web1 127.0.0.1:80';

it.each([
  ['its servers', ['backend api', '# BEGIN reeve old', SERVER, '# END reeve old']],
  ['several backends', ['# BEGIN reeve old', 'backend api', SERVER, 'backend other', '# END reeve old']],
])(
  'warns at a drain about a backend with markers around %s, unless their renderer exists',
  async (_, lines) => {
    const target = join(folderOfTest(), 'haproxy.cfg');
    writeFileSync(target, `${lines.join('\n')}\n`);
    const vars = new Map([['backend', 'web']]);
    const spec = {
      name: 'web',
      target,
      template: 'web.liquid',
      block: {},
      vars,
      policy: { filter: viewFilter({}) },
    };
    const warnings = (...specs) =>
      uncoveredFor(member('web1'), spec, {
        self: () => member('lb'),
        facts: () => ({ members: [] }),
        specs: () => specs,
      }).then((found) => found.warnings);
    expect(await warnings(spec)).toEqual([expect.stringContaining('backend=api')]);
    expect(await warnings(spec, { name: 'old' })).toEqual([]);
  },
);
