import { isForPerson, type Reader, warn } from '../../base/message.ts';
import { shellWord } from '../../base/text.ts';

/** A comma that another `key=` follows, as in `role=web,dc=fra`. */
const BEFORE_NEXT_TAG = /,\s*(?=[\w.-]+=)/;

/**
 * Warns a person about each word that looks like several tags, because `members` prints tags in that form.
 * The value stays as it is, because a tag may contain commas.
 */
export function warnAboutJoinedTags(reader: Reader, flag: '-tag' | '-set', words: readonly string[]): void {
  if (!isForPerson(reader)) return;
  for (const word of words) {
    const tags = word.split(BEFORE_NEXT_TAG);
    const [key = ''] = word.split('=');
    if (tags.length === 1 || key.includes(',')) continue;
    warn(
      reader,
      `this is one tag, '${key}', with the value '${word.slice(key.length + 1)}', so filters and load balancers may not select this host.`,
      `For separate tags, repeat the command with: ${tags.map((tag) => `${flag} ${shellWord(tag)}`).join(' ')}`,
    );
  }
}
