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
/** Matches the name `rpc_auth` or `encrypt_key`, also with one typo. */
const NAME =
  /(?:(?<![a-z/])rpc.{0,5}(?:au|th(?!ers))|(?:pc|r.{0,2}c|rp.?)_auth|pt_key|(?<![a-z])encry(?:.{0,3}key|pt_))(?!\w{0,6}_file)/
    .source;
const REST_OF_NAME = /(?:[a-z_]{0,16}[^:=]?[a-z]{0,3}(?=["']?[ \t]*[:=]))?/.source;
const NEXT_KEY = /"(?<!:\s*")[\w$.-]+"\s*:|[,\n][ \t]*(?:- +)?'?[\w.-]+'?:(?!\S)|\n[ \t]*(?:#|\/\/) /.source;
/** Matches from a secret's name to the next key or comment, because the quotes may be the mistake. */
const LOOSE = new RegExp(`${NAME}${REST_OF_NAME}(.*?)(?=${NEXT_KEY}|${NAME}|$)`, 'gisu');
const KEYRING = /^\s*\[\s*"(.*)/gs;
/** Matches a gossip key or a join token by its form. Unlike a path or a host name, it has several capitals. */
const KEY_OR_TOKEN =
  /(?<![\w+/])([\w+/]{22,}==|[\w+/]{43,}=|reeve\d-[A-Z][\w-]*.?[\w-]*|(?=(?:[a-z\d_+/-]{0,28}[A-Z]){4})(?:[\w-]{38,}|[A-Za-z\d+/]{32,33}(?![\w+/.-])))/gs;

/** Each error of a file needs the masked text. */
let latest: { readonly path: string; readonly text: string; readonly masked: string } | undefined;

/** Replaces each character of a secret with an asterisk, so that positions do not shift. */
export function masked(path: string, text: string): string {
  if (latest?.path === path && latest.text === text) return latest.masked;
  const exact = [
    HEADERS,
    URL_CREDENTIALS,
    SECRET,
    KEY_OR_TOKEN,
    ...(isYaml(path, text) ? [YAML_SECRET] : []),
  ];
  const units = text.split('');
  for (const pattern of [...exact, LOOSE, KEYRING])
    for (const match of text.matchAll(pattern)) {
      // The last group is the secret. If its extent is a guess, the punctuation stays, because it shows the mistake.
      const secret = match.at(-1) ?? '';
      const start = match.index + match[0].length - secret.length;
      for (const { index } of secret.matchAll(exact.includes(pattern) ? /\S/g : /[^\s"',:[\]{}]/g))
        units[start + index] = /[\udc00-\udfff]/.test(secret.charAt(index)) ? '' : '*';
    }
  latest = { path, text, masked: units.join('') };
  return latest.masked;
}

/** Masks a key or a token that an error quotes, because it was given as another value. */
export function maskedMessage(text: string): string {
  return text.replace(KEY_OR_TOKEN, '***');
}

/** Masks the words that a message quotes from a secret, which a typo can turn into a key, a YAML alias or a YAML tag. */
export function maskedQuote(
  message: string,
  text: string,
  { path, line }: { path: string; line: number },
): string {
  const [plain, hidden] = [text, masked(path, text)].map((all) =>
    all
      .split('\n', line + 1)
      .slice(line - 1)
      .join(),
  );
  return message.replace(/[^\s"'&:]{3,}/gu, (word) =>
    plain?.includes(word) && !hidden?.includes(word) ? '***' : word,
  );
}
