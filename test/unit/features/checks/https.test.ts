import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer as createHttp } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { beforeAll, describe, expect, it } from 'vitest';
import { TrustStore } from '../../../../src/features/checks/probes/trust-store.ts';
import { folderOfFile } from '../../../support/folder.ts';
import { needs } from '../../../support/machine.ts';
import { listen, probe } from './servers.ts';

describe('an HTTPS check', needs({ program: 'openssl' }), () => {
  const folder = folderOfFile();
  const at = (name: string): string => join(folder, name);

  function certificate(name: string, ...more: readonly string[]): void {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${name}.key`];
    const args = ['req', '-x509', ...key, '-subj', `/CN=${name}`, '-out', `${name}.pem`, ...more];
    execFileSync('openssl', args, { cwd: folder, stdio: 'pipe' });
  }

  beforeAll(() => {
    certificate('ca');
    certificate('other');
    const names = 'subjectAltName=IP:127.0.0.1,IP:::1,DNS:web.example';
    certificate('web', '-CA', 'ca.pem', '-CAkey', 'ca.key', '-addext', names);
    mkdirSync(at('certs'));
    symlinkSync(at('ca.pem'), at('certs/company.0'));
    symlinkSync(at('missing'), at('certs/dangling.0'));
  });

  /** Starts an HTTPS server that responds with the SNI name. Returns its port. */
  function serve(host?: string): Promise<number> {
    const pair = { key: readFileSync(at('web.key')), cert: readFileSync(at('web.pem')) };
    const server = createServer(pair, ({ socket }, response) =>
      response.end(`${(socket as TLSSocket).servername}`),
    );
    return listen(server, host);
  }

  const store = (bundles: readonly string[], directories: readonly string[] = [], env = {}): TrustStore =>
    new TrustStore(env, { bundles: bundles.map(at), directories: directories.map(at) });

  it.each([
    ['the first bundle that exists', 'passing', () => store(['missing', 'ca.pem'])],
    ['the certificate directory', 'passing', () => store(['other.pem'], ['certs'])],
    ['SSL_CERT_FILE', 'passing', () => store([], [], { SSL_CERT_FILE: at('ca.pem') })],
    ['SSL_CERT_DIR', 'passing', () => store([], [], { SSL_CERT_DIR: `${at('missing')}:${at('certs')}` })],
    ['NODE_EXTRA_CA_CERTS', 'passing', () => store(['other.pem'], [], { NODE_EXTRA_CA_CERTS: at('ca.pem') })],
    [
      'a bundle that SSL_CERT_FILE replaces',
      'failing',
      () => store(['ca.pem'], [], { SSL_CERT_FILE: at('other.pem') }),
    ],
    ['no store', 'failing', () => store([])],
  ])('with its certificate authority in %s is %s', async (_where, verdict, trust) => {
    expect(await probe(`HTTPS://127.0.0.1:${await serve()}/`, {}, trust())).toMatchObject({ verdict });
  });

  it('applies a change of the store without a restart', async () => {
    const url = `https://127.0.0.1:${await serve()}/`;
    const trust = store(['bundle.pem']);
    copyFileSync(at('other.pem'), at('bundle.pem'));
    expect((await probe(url, {}, trust)).text).toContain("or set 'ca_file'");
    expect(trust.context(undefined)).toBe(trust.context(undefined));
    writeFileSync(at('bundle.pem'), readFileSync(at('ca.pem')), { flag: 'a' });
    expect(await probe(url, {}, trust)).toMatchObject({ verdict: 'passing' });
  });

  it.each([
    ['ca.pem', 'HTTP 200'],
    ['web.pem', 'HTTP 200'],
    ['other.pem', 'add the issuer'],
    ['ca.key', 'it contains no PEM certificate'],
    ['missing', 'no such file'],
  ])('with the ca_file %s ignores the store and reports "%s"', async (file, text) => {
    const result = await probe(
      `https://127.0.0.1:${await serve()}/`,
      { caFile: at(file) },
      store(['ca.pem']),
    );
    expect(result.text).toContain(text);
  });

  it('sends tls_server_name as SNI and verifies the certificate against it', async () => {
    const url = `https://127.0.0.1:${await serve()}/`;
    const named = (tlsServerName: string) => probe(url, { tlsServerName }, store(['ca.pem']));
    expect(await named('web.example')).toMatchObject({ verdict: 'passing', output: 'web.example' });
    expect((await named('db.example')).text).toContain('the certificate does not match the server name');
  });

  it.each([
    ['web.example', 'failing'],
    ['login.example', 'passing'],
  ])('that is redirected to %s and gets 502 under that name is %s', async (name, verdict) => {
    const pair = { key: readFileSync(at('web.key')), cert: readFileSync(at('web.pem')) };
    const server = createServer(pair, ({ headers }, response) => {
      if (headers.host?.startsWith(name)) response.writeHead(502).end();
      else response.writeHead(301, { location: `https://${name}:${port}/` }).end();
    });
    const port = await listen(server);
    expect(await probe(`https://127.0.0.1:${port}/`, {}, store(['ca.pem']))).toMatchObject({ verdict });
  });

  it('verifies an IPv6 address', async () => {
    expect(await probe(`https://[::1]:${await serve('::1')}/`, {}, store(['ca.pem']))).toMatchObject({
      text: 'HTTP 200',
    });
  });

  it('accepts any certificate with tls_skip_verify', async () => {
    const result = await probe(`https://localhost:${await serve()}/`, { tlsSkipVerify: true }, store([]));
    expect(result).toMatchObject({ verdict: 'passing', output: 'localhost' });
  });

  it('applies its TLS fields after a redirect from HTTP, and reports a port without TLS', async () => {
    const location = `https://127.0.0.1:${await serve()}/`;
    const port = await listen(
      createHttp((_request, response) => response.writeHead(301, { location }).end()),
    );
    expect(await probe(`http://127.0.0.1:${port}/`, { caFile: at('ca.pem') })).toMatchObject({
      text: 'HTTP 200',
    });
    expect((await probe(`https://127.0.0.1:${port}/`, {}, store([]))).text).toMatch(/^TLS error: [\w ]+$/);
  });
});
