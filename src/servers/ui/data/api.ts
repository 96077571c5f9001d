import { isSendableToken } from '../../../api/bearer-token.ts';

/** The agent denied access; the message gives the reason. `asksToken` is true if a token would grant access. */
export class DeniedError extends Error {
  override readonly name = 'DeniedError';
  readonly asksToken: boolean;

  constructor(message: string, asksToken: boolean) {
    super(message);
    this.asksToken = asksToken;
  }
}

/** The request timeout. The timeout is long enough for a busy agent, but still detects a dead agent. */
const TIMEOUT_MS = 10_000;

/**
 * The key under which the browser stores the token. The browser stores one token per agent, so that the user has to
 * enter the token only once.
 */
const TOKEN = 'reeve-token';

/** Explains why the stored token gives no access. Returns undefined if the user has not entered a token. */
export function tokenProblem(): string | undefined {
  const token = localStorage.getItem(TOKEN);
  if (token === null) return undefined;
  return isSendableToken(token)
    ? 'The agent rejected the token. Enter the current token from its http_token_file.'
    : 'The token is not valid, because it has a space or a special character, such as a curly quote. Enter only the token.';
}

export function rememberToken(token: string): void {
  localStorage.setItem(TOKEN, token);
}

/** Sends a request to the agent that served the UI. URLs are relative, so a proxy can serve the UI under any path. */
export async function request(path: string, accept: string, signal: AbortSignal): Promise<Response> {
  const token = localStorage.getItem(TOKEN) ?? '';
  const authorization = isSendableToken(token) ? { authorization: `Bearer ${token}` } : {};
  const response = await fetch(path, { headers: { accept, ...authorization }, cache: 'no-store', signal });
  if (response.ok) return response;
  const text = await response.text();
  if (response.status !== 401 && response.status !== 403) throw new Error(`${path}: ${text}`);
  throw new DeniedError(errorIn(text), response.status === 401);
}

function errorIn(text: string): string {
  try {
    const { error } = JSON.parse(text) as { readonly error?: string };
    return error ?? text;
  } catch {
    return text;
  }
}

export async function read<T>(path: string): Promise<T> {
  const response = await request(path, 'application/json', AbortSignal.timeout(TIMEOUT_MS));
  return (await response.json()) as T;
}
