// Serves the requests of other members. Every refusal and redaction happens here, because a peer need not use the CLI.

import { type OperationHandlers, remoteOperation } from '../../api/operations.ts';
import type { TargetAnswer } from '../../api/remote.ts';
import { parse } from '../../api/schema.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { type KeyedGossipHost, keyedGossip } from '../../feature-api/keyed-gossip.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import type { RemoteConfig } from './config.ts';

const MAX_LOGGED_REQUEST_LENGTH = 300;

export type TargetHost = KeyedGossipHost<RemoteConfig> & Pick<FeatureHost, 'log'>;

export class RemoteTarget {
  readonly #host: TargetHost;
  readonly #operations: Promise<OperationHandlers>;
  readonly #isKeyed: () => boolean;
  /** The reruns in progress. An event stays lost until its rerun ends, so a second request would run it twice. */
  readonly #reruns = new Map<string, Promise<unknown>>();

  constructor(host: TargetHost, operations: Promise<OperationHandlers>) {
    this.#host = host;
    this.#operations = operations;
    this.#isKeyed = keyedGossip(host);
  }

  /** Never rejects, because the direct channel would send the error's text. */
  async answer(from: string, name: string, body: unknown): Promise<TargetAnswer> {
    if (!this.#isKeyed()) return { code: 'ERR_REMOTE_PLAIN' };
    const operation = remoteOperation(name);
    const request = operation && (parse(operation.request, body) as never);
    if (operation === undefined || request === undefined || operation.remote.accepts?.(request) === false)
      return { code: 'ERR_REMOTE_REQUEST' };
    const { needs, changes, redact } = operation.remote;
    const admin = this.#host.config().values.remote_admin;
    const isRefused = needs === 'admin' && !admin;
    if (changes) this.#logChange(from, name, request, isRefused);
    if (isRefused) return { code: 'ERR_REMOTE_ADMIN' };
    try {
      const reply = await this.#run(name as keyof OperationHandlers, request);
      return { reply: redact(reply as never, admin, request), admin };
    } catch (error) {
      return this.#failure(name, error);
    }
  }

  async #run(name: keyof OperationHandlers, request: never): Promise<unknown> {
    const run = async (): Promise<unknown> => (await this.#operations)[name](request);
    if (name !== 'handler-rerun') return run();
    const key = JSON.stringify(request);
    return this.#reruns.getOrInsertComputed(key, () => run().finally(() => this.#reruns.delete(key)));
  }

  #failure(name: string, error: unknown): TargetAnswer {
    // Only a host with `remote_admin` gets as far as a reload.
    if (error instanceof CodedError)
      return { code: error.code, ...(name === 'reload' && { text: error.message }) };
    this.#host.log.write('ERR', 'agent', oneLine(`A member's request '${name}' failed: ${messageOf(error)}`));
    return { code: 'ERR_REMOTE_FAILED' };
  }

  #logChange(from: string, name: string, request: object, isRefused: boolean): void {
    const fields = JSON.stringify(request).slice(0, MAX_LOGGED_REQUEST_LENGTH);
    const outcome = isRefused ? "; refused, because 'remote_admin' is not set" : '';
    const text = `Member '${from}' (unverified name) requests ${name}${fields === '{}' ? '' : ` ${fields}`}${outcome}`;
    this.#host.log.write(isRefused ? 'WARN' : 'INFO', 'agent', oneLine(text));
  }
}
