import { expect, it } from 'vitest';
import { bytesOfText, NO_BYTES } from '../../../../src/base/bytes.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { RunHistory } from '../../../../src/system/scripts/history.ts';
import { sandboxHints } from '../../../../src/system/scripts/sandbox.ts';

const UNIT = { INVOCATION_ID: '0123' };

it.each([
  ['sh: 1: cannot create /var/log/joins.log: Read-only file system', '/var/log'],
  ["touch: cannot touch '/srv/x': Read-only file system", '/srv'],
  ['bash: line 1: /var/log/app/x: Read-only file system', '/var/log/app'],
  ['OSError: [Errno 30] Read-only file system', 'FOLDER'],
])('explains %j by the sandbox of the service, and warns once', (printed, folder) => {
  const warnings: string[] = [];
  const explain = sandboxHints(
    UNIT,
    (text) => warnings.push(text),
    () => true,
  );
  expect(explain(printed)).toContain(`ReadWritePaths=${folder} under`);
  explain(printed);
  expect(warnings).toHaveLength(1);
});

it('gives no explanation for other errors, without the sandbox, or outside a service', () => {
  const warn = () => {
    throw new Error('no warning is due');
  };
  expect(sandboxHints(UNIT, warn, () => true)('/var/log/x: Permission denied')).toBeUndefined();
  expect(sandboxHints(UNIT, warn, () => false)('/var/log/x: Read-only file system')).toBeUndefined();
  expect(sandboxHints({}, warn, () => true)('/var/log/x: Read-only file system')).toBeUndefined();
});

it("adds the explanation below the script's output in the run history", () => {
  const history = new RunHistory({
    clock: SYSTEM_CLOCK,
    explain: sandboxHints(
      UNIT,
      () => undefined,
      () => true,
    ),
  });
  const errors = bytesOfText('/var/log/x: Read-only file system');
  history.note(
    { handler: 'a', about: 'join' },
    { ok: false, exit: 'exit status 2', output: NO_BYTES, errors },
  );
  expect(history.last('a')?.stderr).toMatch(
    /^\/var\/log\/x: Read-only file system\nreeve: the systemd sandbox .*\n$/,
  );
});
