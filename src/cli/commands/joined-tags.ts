// `members` prints tags as `role=web,dc=fra`, but on a command line that is one tag, because a value may contain commas.

import { fixable, isForPerson, isSerf, type Reader, warn } from '../../base/message.ts';
import { shellWord } from '../../base/text.ts';

type TagFlag = '-tag' | '-set';

/** `dc=fra`, but not `cron` or `dn=cn=a`. */
const SINGLE_TAG = /^[^=]+=[^=]*$/;
/** A comma that another `key=` follows, as in `role=web,cron,dc=fra`. */
const BEFORE_NEXT_TAG = /,\s*(?=[\w.-]+=)/;

/** Refuses a word whose parts are all tags, and warns a person about a word that may be several tags. */
export function checkJoinedTags(reader: Reader, flag: TagFlag, words: readonly string[]): void {
  if (isSerf(reader)) return;
  for (const word of words) {
    const parts = word.split(',').map((part) => part.trim());
    if (parts.length > 1 && parts.every((part) => SINGLE_TAG.test(part)))
      throw fixable(`${oneTag(word)}. Nothing was changed.`, separateTags(flag, parts));
  }
  if (!isForPerson(reader)) return;
  for (const word of words) {
    const tags = word.split(BEFORE_NEXT_TAG);
    if (tags.length > 1 && !keyOf(word).includes(','))
      warn(reader, `${oneTag(word)}.`, separateTags(flag, tags));
  }
}

function keyOf(word: string): string {
  return word.split('=')[0] ?? '';
}

function oneTag(word: string): string {
  const key = keyOf(word);
  return `'${key}' is one tag with the value '${word.slice(key.length + 1)}', so filters and load balancers may not select this host`;
}

function separateTags(flag: TagFlag, tags: readonly string[]): string {
  return `For separate tags, repeat the command with: ${tags.map((tag) => `${flag} ${shellWord(tag)}`).join(' ')}`;
}
