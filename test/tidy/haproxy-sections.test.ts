import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { haproxySections, SECTION_KEYWORDS } from '../../src/features/render/adopted/haproxy.ts';

// Operators copy each script alone, so the scripts cannot share a file.
it.each(['scripts/haproxy.sh', 'haproxy/haproxy-runtime.sh'])(
  '%s has one list of sections, which is complete',
  (name) => {
    const script = readFileSync(join(import.meta.dirname, '../../handlers-examples', name), 'utf8');
    expect(script.match(/(?<=\^\()global\|[^)]*/g)).toEqual([[...SECTION_KEYWORDS].join('|')]);
  },
);

it("ends a backend at HAProxy 3.5's sections", () => {
  expect(haproxySections('backend web\nloggers central\nhttp-hardening strict')).toHaveLength(3);
});
