/** The agent does not tell this browser; its message says why. `asksToken`: it would, for a token. */
export class DeniedError extends Error {
  override readonly name = 'DeniedError';
  readonly asksToken: boolean;

  constructor(message: string, asksToken: boolean) {
    super(message);
    this.asksToken = asksToken;
  }
}

/** An answer may take this long: a busy agent is slow, a dead one silent. */
const TIMEOUT_MS = 10_000;

/** Kept by the browser for this agent alone, so that a wall needs it once. */
const TOKEN = 'reeve-token';

export function rememberToken(token: string): void {
  localStorage.setItem(TOKEN, token);
}

/** Asks the agent that served this page. Addresses are relative: a proxy may offer it below any path. */
export async function request(path: string, accept: string, signal: AbortSignal): Promise<Response> {
  const token = localStorage.getItem(TOKEN);
  const authorization = token === null ? {} : { authorization: `Bearer ${token}` };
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

/** Reads JSON. */
export async function read<T>(path: string): Promise<T> {
  const response = await request(path, 'application/json', AbortSignal.timeout(TIMEOUT_MS));
  return (await response.json()) as T;
}
