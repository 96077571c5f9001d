import { asBuffer, NO_BYTES, textOfBytes } from '../../base/bytes.ts';
import { CodedError, messageOf, WireError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import { inOwnWords } from '../../base/message.ts';
import type { QueryEvent } from '../../events/event.ts';
import type { Keyring } from '../../wire/keyring.ts';
import type { SerfContext } from '../context.ts';
import { infoOf, type SerfMemberView } from '../members/table.ts';
import {
  conflictCodec,
  type KeyResponseMessage,
  keyRequestCodec,
  keyResponseCodec,
  STATUS_NUMBERS,
} from '../messages.ts';
import type { IncomingQueries } from './answer.ts';
import { INTERNAL_PREFIX, InternalQuery, LISTABLE_KEYS } from './params.ts';

/**
 * The minimum encoded size of one key in a response. This size determines the maximum number of keys that a listing can
 * hold.
 */
const MIN_ENCODED_KEY_BYTES = 25;

/** The share of a key query's timeout for saving the keyring. The rest is for the query and the response to travel. */
const SAVE_SHARE = 0.6;
const MAX_SAVE_MS: Millis = 30_000;

/** A keyring change and Serf's log messages for that change. */
interface KeyChange {
  readonly received: string;
  readonly failed: string;
  readonly apply: (keyring: Keyring, key: Uint8Array) => void;
}

const KEY_CHANGES: Readonly<Record<string, KeyChange>> = {
  [InternalQuery.installKey]: {
    received: 'Received install-key query',
    failed: 'Failed to install key',
    apply: (keyring, key) => keyring.add(key),
  },
  [InternalQuery.useKey]: {
    received: 'Received use-key query',
    failed: 'Failed to change primary key',
    apply: (keyring, key) => keyring.use(key),
  },
  [InternalQuery.removeKey]: {
    received: 'Received remove-key query',
    failed: 'Failed to remove key',
    apply: (keyring, key) => keyring.remove(key),
  },
};

const NO_KEYS: KeyResponseMessage = { result: false, message: '', keys: [], primaryKey: '' };

type InternalContext = Pick<SerfContext, 'self' | 'config' | 'log'>;

/** Answers Serf's internal queries (serf.md 11). */
export class InternalQueries {
  readonly #context: InternalContext;
  readonly #members: SerfMemberView;
  /** The keys this node starts with. */
  readonly #configured: ReadonlySet<string>;
  readonly #queries: Pick<IncomingQueries, 'respond' | 'fits'>;

  constructor(
    context: InternalContext,
    members: SerfMemberView,
    queries: Pick<IncomingQueries, 'respond' | 'fits'>,
  ) {
    this.#context = context;
    this.#members = members;
    this.#queries = queries;
    this.#configured = new Set(context.config.swim.keyring?.list().map(base64));
  }

  handle(now: Millis, query: QueryEvent): void {
    switch (query.name) {
      case InternalQuery.ping:
        return;
      case InternalQuery.conflict:
        this.#conflict(now, query);
        return;
      case InternalQuery.listKeys:
        this.#listKeys(now, query);
        return;
    }
    const change = Object.hasOwn(KEY_CHANGES, query.name) ? KEY_CHANGES[query.name] : undefined;
    if (change === undefined) {
      const suffix = query.name.slice(INTERNAL_PREFIX.length);
      this.#context.log('WARN', 'Unhandled internal query', `Unhandled internal query '${suffix}'`);
      return;
    }
    const response = this.#changeKeys(query, change);
    if (response !== undefined) this.#respond(now, query, keyResponseCodec.encode(response), 'key');
  }

  /**
   * Answers a name conflict query with this node's record of the member that has the disputed name. A node never votes
   * on its own name.
   */
  #conflict(now: Millis, query: QueryEvent): void {
    const name = textOfBytes(query.payload ?? NO_BYTES);
    if (name === this.#context.self) return;
    this.#context.log(
      'DEBUG',
      'Got conflict resolution query',
      `Got conflict resolution query for '${name}'`,
    );
    const member = this.#members.get(name);
    const answer =
      member === undefined ? null : { ...infoOf(member), status: STATUS_NUMBERS.indexOf(member.status) };
    this.#respond(now, query, conflictCodec.encode(answer), 'conflict');
  }

  /** Returns undefined if the query is answered later, when the keys have been saved. */
  #changeKeys(query: QueryEvent, change: KeyChange): KeyResponseMessage | undefined {
    let key: Uint8Array;
    try {
      if (query.payload === null || query.payload.length === 0)
        return { ...NO_KEYS, message: 'key request is empty' };
      key = keyRequestCodec.decode(query.payload).key;
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const message = 'Failed to decode key request';
      this.#context.log('ERR', message, `${message}: ${messageOf(error)}`);
      return NO_KEYS;
    }
    const { config } = this.#context;
    const { keyring } = config.swim;
    if (keyring === undefined) {
      const message = 'No keyring to modify (encryption not enabled)';
      this.#context.log('ERR', message, message);
      return { ...NO_KEYS, message };
    }
    this.#context.log('INFO', change.received, change.received);
    try {
      change.apply(keyring, key);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#context.log('ERR', change.failed, `${change.failed}: ${error.message}`);
      return { ...NO_KEYS, message: error.message };
    }
    if (config.saveKeyring === undefined)
      return this.#changed(query, key, keyring, config.persistKeyring?.(keyring.list()));
    config.saveKeyring(keyring.list(), Math.min(query.timeoutMs * SAVE_SHARE, MAX_SAVE_MS), (now, problem) =>
      this.#respond(now, query, keyResponseCodec.encode(this.#changed(query, key, keyring, problem)), 'key'),
    );
    return undefined;
  }

  /** @param problem the reason why the changed keyring is not on disk */
  #changed(
    query: QueryEvent,
    key: Uint8Array,
    keyring: Keyring,
    problem: string | undefined,
  ): KeyResponseMessage {
    if (problem === undefined) {
      const message = this.#sizeWarning(query, keyring) || this.#memoryWarning(query, key);
      return { ...NO_KEYS, result: true, message };
    }
    this.#context.log('ERR', 'Failed to write keyring file', `Failed to write keyring file: ${problem}`);
    return { ...NO_KEYS, message: problem };
  }

  /**
   * If the keyring is too large to be listed completely, logs a warning and also sends the warning to the requester.
   * The key is still installed.
   */
  #sizeWarning(query: QueryEvent, { size }: Keyring): string {
    if (query.name !== InternalQuery.installKey || size <= LISTABLE_KEYS) return '';
    const text = `keyring now holds ${size} keys; listing more than ${LISTABLE_KEYS} may crash Serf 0.9.4 agents`;
    this.#context.log('WARN', 'keyring holds more keys than can be listed safely', text);
    return text;
  }

  /**
   * Warns if there is no keyring file. Without that file, a restart restores the keys from the configuration, and peers
   * may have removed those keys by then.
   */
  #memoryWarning({ name }: QueryEvent, key: Uint8Array): string {
    const isConfigured = this.#configured.has(base64(key));
    if (this.#hasFile || isConfigured !== (name === InternalQuery.removeKey)) return '';
    const text =
      'keeps its keys in memory only and will be locked out after a restart; set keyring_file, or change the key in its configuration';
    this.#context.log('WARN', 'keys are kept in memory only', `this node ${text}`);
    return text;
  }

  get #hasFile(): boolean {
    const { saveKeyring, persistKeyring } = this.#context.config;
    return (saveKeyring ?? persistKeyring) !== undefined;
  }

  #listKeys(now: Millis, query: QueryEvent): void {
    const { keyring } = this.#context.config.swim;
    if (keyring === undefined) {
      const message = 'Keyring is empty (encryption not enabled)';
      this.#context.log('ERR', message, message);
      this.#respond(now, query, keyResponseCodec.encode({ ...NO_KEYS, message }), 'key');
      return;
    }
    this.#context.log('INFO', 'Received list-keys query', 'Received list-keys query');
    const keys = keyring.list().map(base64);
    const primaryKey = keyring.primary === undefined ? '' : base64(keyring.primary);
    const details = wantsDetails(query) && { storage: this.#hasFile ? 'file' : 'memory' };
    const listing = this.#fittingListing(query.id, {
      result: true,
      message: '',
      keys,
      primaryKey,
      ...details,
    });
    if (listing === undefined) {
      const message = 'Failed to truncate response so that it fits into message';
      this.#context.log('ERR', message, message);
      return;
    }
    this.#respond(now, query, listing, 'key');
  }

  /** Truncates the key listing to fit the response. Returns undefined if even an empty listing is too large. */
  #fittingListing(id: number, whole: KeyResponseMessage): Uint8Array | undefined {
    const total = whole.keys.length;
    const atMost = Math.floor(this.#context.config.queryResponseSizeLimit / MIN_ENCODED_KEY_BYTES);
    let encoded = keyResponseCodec.encode(whole);
    if (this.#queries.fits(id, encoded)) return encoded;
    for (let shown = Math.min(total, atMost); shown >= 0; shown -= 1) {
      const message = `truncated key list response, showing first ${shown} of ${total} keys`;
      encoded = keyResponseCodec.encode({ ...whole, message, keys: whole.keys.slice(0, shown) });
      if (!this.#queries.fits(id, encoded)) continue;
      this.#context.log('WARN', 'truncated key list response', message);
      return encoded;
    }
    return undefined;
  }

  #respond(now: Millis, query: QueryEvent, payload: Uint8Array, kind: 'key' | 'conflict'): void {
    try {
      this.#queries.respond(now, query.id, payload);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      const message = `Failed to respond to ${kind} query`;
      this.#context.log('ERR', message, `${message}: ${messageOf(inOwnWords(error))}`);
    }
  }
}

/** Serf ignores the payload of a listing, so an invalid payload is not an error. */
function wantsDetails({ payload }: QueryEvent): boolean {
  try {
    return keyRequestCodec.decode(payload ?? NO_BYTES).detailed === true;
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return false;
  }
}

function base64(key: Uint8Array): string {
  return asBuffer(key).toString('base64');
}
