// Masks the secrets in a configuration file, so that no error quotes them. The file may have syntax errors.

import { isYaml } from './syntax.ts';

/**
 * Matches a value whose key suggests a secret. A regular expression is used, so that the value is masked even if the
 * file cannot be parsed. The lookahead keeps the matching time linear.
 */
const SECRET =
  /("(?=[^"\n]*(?:encrypt|key|auth|secret|token|passw|headers))[^"\n]*(?<!_file)"\s*:\s*")([^"\n]*)/giu;
/** Matches a secret value in YAML: the rest of the line, and all following lines that are indented further. */
const YAML_SECRET =
  /^([ \t-]*)(?![ \t-])(["']?(?=[\w.-]*(?:encrypt|key|auth|secret|token|passw|headers))[\w.-]*(?<!_file)["']?[ \t]*:)([^\n]*(?:\n\1[ \t]+[^\n]*)*)/gimu;
/**
 * Matches the HTTP request headers of a health check. All headers are masked, because any header may contain a
 * credential.
 */
const HEADERS = /("headers"\s*:\s*[{[])((?:"(?:[^"\\\n]|\\.){0,16384}"|[^}]){0,4096})/giu;
const URL_CREDENTIALS = /(:\/\/)([^\s"/]+)(?=@)/gu;
/** Matches the name `rpc_auth` or `encrypt_key`, also with a typo. */
const NAME = /(?:rpc.{0,5}(?:au|th(?!ers))|_auth|encrypt(?!ion|ed)|_key)(?!\w{0,6}_file)/.source;
const REST_OF_NAME = /(?:[a-z_]{0,16}(?=["']?[ \t]*[:=]))?/.source;
const NEXT_KEY = /"(?<!:\s*")[\w$.-]+"\s*:|[,\n][ \t-]*'?[\w.-]+'?:(?!\S)/.source;
/** Matches from a secret's name or a token's prefix to the next key, because the quotes may be the mistake. */
const LOOSE = new RegExp(`(?:${NAME}${REST_OF_NAME}|reeve\\d-)(.{0,5}.*?)(?=${NEXT_KEY}|${NAME}|$)`, 'gisu');
/** Matches a file that is a list or a single value, such as a keyring. */
const WITHOUT_KEYS = /^(\s*\[.*|[^:{]*)$/gsu;
/** Matches a gossip key or a join token by its form. Unlike a path or a host name, it has several capitals. */
const KEY_OR_TOKEN =
  /(?<![\w+/-])([\w+/]{22}==|[\w+/]{43}=|(?=(?:[a-z\d_+/-]{0,28}[A-Z]){4})(?:[\w-]{48,}|[A-Za-z\d+/]{32}(?![\w+/.-])))/g;

/** Replaces each character of a secret with an asterisk, so that positions do not shift. */
export function masked(path: string, text: string): string {
  const exact = [
    HEADERS,
    URL_CREDENTIALS,
    SECRET,
    KEY_OR_TOKEN,
    ...(isYaml(path, text) ? [YAML_SECRET] : []),
  ];
  const units = text.split('');
  for (const pattern of [...exact, LOOSE, WITHOUT_KEYS])
    for (const match of text.matchAll(pattern)) {
      // The last group is the secret. If its extent is a guess, the punctuation stays, because it shows the mistake.
      const secret = match.at(-1) ?? '';
      const start = match.index + match[0].length - secret.length;
      for (const { index } of secret.matchAll(exact.includes(pattern) ? /\S/g : /[^\s"',:[\]{}]/g))
        units[start + index] = /[\udc00-\udfff]/.test(secret.charAt(index)) ? '' : '*';
    }
  return units.join('');
}

/** Masks a key or a token that an error quotes, because it was given as another value. */
export function maskedMessage(text: string): string {
  return text.replace(KEY_OR_TOKEN, '***');
}

/** Masks the words that a message quotes from the secrets in some lines of a file. */
export function maskedQuote(message: string, lines: string, maskedLines: string): string {
  const isSecret = (word: string): boolean => lines.includes(word) && !maskedLines.includes(word);
  return message.replace(/[^\s"'&]{3,}/gu, (word) => (isSecret(word) ? '***' : word));
}
