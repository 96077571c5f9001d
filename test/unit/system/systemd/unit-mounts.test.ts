import { describe, expect, it } from 'vitest';
import { writablePaths } from '../../../../src/system/systemd/unit-mounts.ts';

const SHOWN = `ReadWritePaths=-/etc/hosts "-/srv/a b" /etc/hosts /etc/closed
ReadOnlyPaths=-/etc/closed
InaccessiblePaths=
InvocationID=abc
`;

describe("the unit's writable paths", () => {
  it('are listed without prefixes, duplicates and paths that another directive closes', () => {
    expect(writablePaths(SHOWN, 'abc')).toEqual(['/etc/hosts', '/srv/a b']);
  });

  it('are ignored if this process does not belong to the current run of the unit', () => {
    expect(writablePaths(SHOWN, 'other')).toEqual([]);
  });
});
