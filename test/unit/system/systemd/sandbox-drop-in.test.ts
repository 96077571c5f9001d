import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SANDBOX_TEXT } from '../../../../src/system/systemd/sandbox-drop-in.ts';
import { UnitAccess } from '../../../../src/system/systemd/unit-access.ts';

const shipped = (name: string): string =>
  readFileSync(join(import.meta.dirname, '../../../../packaging', name), 'utf8');

it('has the text of the drop-in that the packages ship', () => {
  expect(SANDBOX_TEXT).toBe(shipped('sandbox.conf'));
});

it('leaves no restriction in the unit itself', () => {
  expect(new UnitAccess(shipped('reeve.service')).restrictions()).toEqual([]);
});
