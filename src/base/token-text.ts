// Recognizes join tokens in free text, so that no message or log shows one, even if it is cut or mistyped.

/** `reeve1-` */
const PREFIX = String.raw`reeve\d+-`;
/** A token or its beginning: `reeve1-AbCdEfGh`. */
const WORD_WITH_PREFIX = String.raw`${PREFIX}[\w-]{8,}`;
/** A word that is long enough to hold most of a key: `reve1-AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBka`. */
const LONG_WORD = String.raw`[\w-]{40,}`;
const CANDIDATES = new RegExp(`${WORD_WITH_PREFIX}|${LONG_WORD}`, 'gi');
const WORDS_WITH_PREFIX = new RegExp(WORD_WITH_PREFIX, 'g');
/** The prefix, and enough characters for the shortest key and one address. */
const WHOLE_TOKEN = new RegExp(String.raw`^${PREFIX}[\w-]{39,}$`, 'i');

/** `internal-Prod-Seeds-1A2B3C` or `elb` */
const LABEL = String.raw`[\w-]+`;
/** Rejects a start in the middle of a label, such as after `internal-`. */
const LABEL_START = String.raw`(?<![\w-])`;
/** Two or more labels with dots between them, such as `internal-Prod-Seeds-1A2B3C.elb.example`. */
const DOMAIN_NAME = new RegExp(String.raw`${LABEL_START}${LABEL}(?:\.${LABEL})+`, 'g');

/** Tokens are in mixed case. Host names, checksums and IDs are not. */
function isToken(word: string): boolean {
  return /[A-Z].*[A-Z]/.test(word) && /[a-z]/.test(word);
}

export function holdsToken(text: string): boolean {
  return (withoutDomainNames(text).match(CANDIDATES) ?? []).some(isToken);
}

export function holdsWholeToken(text: string): boolean {
  return text.split(/[^\w-]/).some((word) => WHOLE_TOKEN.test(word) && isToken(word));
}

/** Generated names can be long and in mixed case. A whole token stays, because a script may have appended a domain to it. */
function withoutDomainNames(text: string): string {
  const tokensIn = (name: string): string[] => name.split('.').filter((label) => WHOLE_TOKEN.test(label));
  return text.replace(DOMAIN_NAME, (name) => tokensIn(name).join(' '));
}

/** Replaces each word that has a token's prefix. Other long words stay, because they may be paths or keys. */
export function hideTokens(text: string): string {
  return text.replace(WORDS_WITH_PREFIX, (word) => (isToken(word) ? '<join token>' : word));
}

export const TOKEN_AS_ADDRESS =
  "a join token was given as an address, so it was not used. Pass the token to 'reeve join' on the new host";

/** The file in the state directory by which `run` knows that a join token has left its key there. */
export const TOKEN_CONFIG_FILE = 'token-config.json';

export function hasTokenVariable(env: Readonly<Record<string, string | undefined>>): boolean {
  return Boolean(env['REEVE_JOIN_TOKEN'] || env['REEVE_JOIN_TOKEN_FILE']);
}
