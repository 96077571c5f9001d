import * as s from '../../api/schema.ts';
import { encodeBase64 } from '../../base/base64.ts';
import type { Stores } from '../../system/platform/stores.ts';
import { sha256Hex } from '../../wire/digest.ts';

/** The oldest digests are dropped first. */
const MAX_RETIRED_KEYS = 1_000;

/** The Ansible role reads this file. Each digest is the SHA-256 of a key's base64 text, which Ansible can compute. */
const SAVED = s.object({ digests: s.texts });

type Keys = readonly Uint8Array[];

/**
 * Records the former primary keys, so that the Ansible role can refuse to install one again after its removal. Other keys
 * do not count, because a refused rotation removes its new key, and is then repeated with the same key.
 *
 * @returns the function to call with each new keyring
 */
export function recordRetiredKeys(stores: Stores, initial: Keys): (keys: Keys) => void {
  let digests: readonly string[] = [];
  const store = stores.open({
    file: 'retired-keys.json',
    restartKey: 'retired-keys',
    what: 'state',
    subject: 'the digests of retired keys',
    consequence: 'the Ansible role might install a retired key again',
    ifUnreadable: 'The Ansible role may accept a retired key.',
    parse: (json) => s.parse(SAVED, json),
    current: () => (digests.length === 0 ? undefined : { digests }),
  });
  digests = store.initial?.digests ?? [];
  let primary = primaryDigest(initial);
  return (keys) => {
    const former = primary;
    primary = primaryDigest(keys);
    if (former === undefined || former === primary) return;
    digests = [...digests.filter((digest) => digest !== primary), former].slice(-MAX_RETIRED_KEYS);
    void store.save();
  };
}

function primaryDigest([key]: Keys): string | undefined {
  return key && sha256Hex(Buffer.from(encodeBase64(key)));
}
