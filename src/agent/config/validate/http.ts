import { isSendableToken } from '../../../api/bearer-token.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { pinLocalhost, readPort, splitHostPort } from '../../../base/host-port.ts';
import type { HttpConfig } from '../config.ts';
import { readSecretFile } from '../files/secrets.ts';
import type { ConfigValues } from '../table/table.ts';
import { NO_PORT } from './address.ts';

/** True for a host that only this machine can reach. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127(?:\.\d+){3}$/.test(host);
}

const USUAL_PORTS = { http_addr: 7_470, consul_addr: 8_500 } as const;
type AddressKey = keyof typeof USUAL_PORTS;

/**
 * The configuration of the HTTP server or of the Consul API; undefined if that listener is disabled.
 *
 * @throws CodedError `ERR_HTTP` or `ERR_SECRET_FILE`
 */
export async function httpConfig(
  values: ConfigValues,
  key: AddressKey = 'http_addr',
): Promise<HttpConfig | undefined> {
  const { [key]: address, http_hosts: hosts, http_token_file: file } = values;
  if (address === '' || address === NO_PORT) return undefined;
  const { host, port } = hostAndPort(key, address);
  const token = file === '' ? '' : await readSecretFile('http_token_file', file);
  // Consul's clients have other ways to send a token.
  if (key === 'http_addr' && token !== '' && !isSendableToken(token)) {
    throw new CodedError(
      'ERR_SECRET_FILE',
      `Invalid http_token_file: the token in ${file} has a space or a special character, so no HTTP client can send it. Put only the token in the file, such as the output of 'reeve keygen'`,
    );
  }
  if (token !== '' || isLoopback(host)) return { host, port, hosts, token };
  throw new CodedError(
    'ERR_HTTP',
    `Invalid ${key} '${address}': other hosts can reach this address, so an access token is required. Set http_token_file to a file that contains the token and that only the agent can read, or listen on 127.0.0.1:${port}`,
  );
}

function hostAndPort(key: AddressKey, address: string): { readonly host: string; readonly port: number } {
  try {
    const { host, port } = splitHostPort(address);
    return { host: host === '' ? '::' : pinLocalhost(host), port: readPort(port) };
  } catch (error) {
    const text = `Invalid ${key}: ${messageOf(error)}; write it like 127.0.0.1:${USUAL_PORTS[key]}`;
    throw new CodedError('ERR_HTTP', text, { cause: error });
  }
}
