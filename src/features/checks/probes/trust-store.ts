// The certificate authorities that HTTPS checks trust. Node.js reads the host's trust store only once, and would miss a new CA.

import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { systemText } from '../../../system/errors.ts';
import { readText } from '../../../system/files/read-text.ts';
import type { Environment } from '../../../system/programs/run-program.ts';

export interface StoreLocations {
  /** Possible paths of the host's CA bundle. Only the first file that exists is read. */
  readonly bundles: readonly string[];
  readonly directories: readonly string[];
}

const SYSTEM_LOCATIONS: StoreLocations = {
  bundles: [
    '/etc/ssl/certs/ca-certificates.crt', // Debian, Ubuntu, Alpine, Arch
    '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem', // RHEL, Fedora
    '/etc/pki/tls/certs/ca-bundle.crt', // RHEL without update-ca-trust
    '/etc/ssl/ca-bundle.pem', // SUSE
    '/etc/ssl/cert.pem', // Alpine without ca-certificates, macOS, BSD
  ],
  directories: ['/etc/ssl/certs', '/etc/pki/tls/certs'],
};

const MAX_BUNDLE_BYTES = 4 << 20;
const MAX_DIRECTORY_ENTRIES = 4_096;
/** Size of the TLS context cache: one context for each possible check, plus one for the host's trust store. */
const MAX_CONTEXTS = 257;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Builds TLS contexts, and caches each context until its certificate files change. Parsing a CA bundle takes tens of
 * milliseconds.
 */
export class TrustStore {
  readonly #env: Environment;
  readonly #locations: StoreLocations;
  readonly #cache = new Map<
    string | undefined,
    { readonly stamp: string; readonly context: SecureContext }
  >();

  constructor(env: Environment, locations = SYSTEM_LOCATIONS) {
    this.#env = env;
    this.#locations = locations;
  }

  /**
   * Returns a TLS context that trusts only `caFile`. If `caFile` is undefined, the context uses the host's trust store.
   *
   * @throws Error if `caFile` is unreadable or contains no certificate
   */
  context(caFile: string | undefined): SecureContext {
    const paths = caFile === undefined ? this.#systemPaths() : [caFile];
    const stamp = paths.map(stampOf).join();
    const cached = this.#cache.get(caFile);
    if (cached?.stamp === stamp) return cached.context;
    const ca = caFile === undefined ? this.#systemCertificates(paths) : readCaFile(caFile);
    // Like curl and Go, accept an intermediate or leaf certificate as a trust anchor.
    const context = createSecureContext({ ca, allowPartialTrustChain: true });
    if (this.#cache.size > MAX_CONTEXTS) this.#cache.clear();
    this.#cache.set(caFile, { stamp, context });
    return context;
  }

  /**
   * As in OpenSSL and Go, `SSL_CERT_FILE` replaces only the bundle, and `SSL_CERT_DIR` replaces only the directories.
   */
  #systemPaths(): readonly string[] {
    const { bundles, directories } = this.#locations;
    const bundle = this.#env['SSL_CERT_FILE'] || bundles.find((path) => statOf(path) !== undefined);
    const listed = this.#env['SSL_CERT_DIR'];
    return [...(bundle === undefined ? [] : [bundle]), ...(listed ? listed.split(':') : directories)];
  }

  /**
   * Reads the host's CA certificates. Returns undefined if the host has no CA certificates. Node.js then uses its
   * built-in CAs.
   */
  #systemCertificates(paths: readonly string[]): string[] | undefined {
    const found = paths.flatMap(filesAt).flatMap(readCertificates);
    if (found.length === 0) return undefined;
    return [...new Set([...found, ...readCertificates(this.#env['NODE_EXTRA_CA_CERTS'] ?? '')])];
  }
}

function readCaFile(path: string): string[] {
  try {
    if (!statSync(path).isFile()) throw new Error('it is not a regular file');
    const found = readText(path, MAX_BUNDLE_BYTES).match(CERTIFICATE);
    if (found === null) throw new Error('it contains no PEM certificate');
    return found;
  } catch (error) {
    throw new Error(`cannot use ca_file '${path}': ${systemText(error)}`, { cause: error });
  }
}

/** Returns the entries of a directory, or the path itself if it is not a directory. */
function filesAt(path: string): readonly string[] {
  try {
    return readdirSync(path)
      .slice(0, MAX_DIRECTORY_ENTRIES)
      .map((name) => join(path, name));
  } catch {
    return [path];
  }
}

/**
 * Reads a certificate file. Skips dangling symlinks, directories and unreadable files, because a trust store may
 * contain them.
 */
function readCertificates(path: string): readonly string[] {
  const stats = statOf(path);
  if (stats?.isFile() !== true || stats.size > MAX_BUNDLE_BYTES) return [];
  try {
    return readFileSync(path, 'latin1').match(CERTIFICATE) ?? [];
  } catch {
    return [];
  }
}

function stampOf(path: string): string {
  const stats = statOf(path);
  return `${stats?.ino}:${stats?.size}:${stats?.ctimeMs}`;
}

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}
