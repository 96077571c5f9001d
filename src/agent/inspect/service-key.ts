// `config check` sees neither the flags nor the environment of the service, which can also provide the gossip key.

import { readFileSync } from 'node:fs';
import { anyOf } from '../../base/regexp.ts';
import { tryOr } from '../../base/try-or.ts';
import { mergedUnit, readDropIns, readUnit } from '../../system/systemd/unit-files.ts';

const { raw } = String;

const KEY_SOURCE = new RegExp(
  anyOf(
    raw`\bREEVE_(?:ENCRYPT_KEY|KEYRING_FILE|JOIN_TOKEN)(?:_FILE)?=["']?[^\s"']`, // REEVE_ENCRYPT_KEY=KEY
    raw`[\s"'=]--?(?:encrypt|encrypt-key-file|keyring-file)[= ]\S`, // -keyring-file=PATH
  ),
);
/** `EnvironmentFile=-/etc/default/reeve` */
const ENVIRONMENT_FILE = /^[ \t]*EnvironmentFile[ \t]*=[ \t]*-?(\S.*?)[ \t\r]*$/gm;

/** True if the unit, with its drop-ins and environment files, passes a gossip key to the agent. */
export function unitProvidesKey(unit = mergedUnit(readUnit()?.text ?? '', readDropIns())): boolean {
  const files = [...unit.matchAll(ENVIRONMENT_FILE)].map(([, path = '']) =>
    tryOr(() => readFileSync(path, 'utf8'), ''),
  );
  return [unit, ...files].some((text) => KEY_SOURCE.test(text.replace(/^[ \t]*[#;].*/gm, '')));
}
