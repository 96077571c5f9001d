import { CodedError, messageOf } from '../../../base/errors.ts';
import { readPort, splitHostPort } from '../../../base/host-port.ts';
import { readSecretFile } from '../../../config/secrets.ts';
import type { HttpConfig } from '../config.ts';
import type { ConfigValues } from '../table/table.ts';
import { NO_PORT } from './address.ts';

/** True for a host that only this machine can reach. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127(?:\.\d+){3}$/.test(host);
}

/**
 * The HTTP server configuration; undefined if the server is disabled.
 *
 * @throws CodedError `ERR_HTTP` or `ERR_SECRET_FILE`
 */
export async function httpConfig(values: ConfigValues, notes: string[]): Promise<HttpConfig | undefined> {
  const { http_addr: address, http_hosts: hosts, http_token_file: file } = values;
  if (address === '' || address === NO_PORT) return undefined;
  const { host, port } = hostAndPort(address);
  const token = file === '' ? '' : await readSecretFile('http_token_file', file, notes);
  if (token !== '' || isLoopback(host)) return { host, port, hosts, token };
  throw new CodedError(
    'ERR_HTTP',
    `Invalid http_addr '${address}': other hosts can reach this address, so an access token is required. Set http_token_file to a file that contains the token and that only the agent can read, or listen on 127.0.0.1:${port}`,
  );
}

function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  try {
    const { host, port } = splitHostPort(address);
    return { host: host === '' ? '::' : host, port: readPort(port) };
  } catch (error) {
    const text = `Invalid http_addr: ${messageOf(error)}; write it like 127.0.0.1:7470`;
    throw new CodedError('ERR_HTTP', text, { cause: error });
  }
}
