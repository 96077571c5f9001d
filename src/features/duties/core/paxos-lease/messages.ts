/** The messages of PaxosLease (Trencséni, Gazsó and Reinhardt 2012). docs/protocol/duties.md specifies them. */
import { WireError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import { bool, decode, encode, i64, type Kind, struct, text, u32 } from '../../../../wire/msgpack.ts';

/** The topic of the direct channel on which voters receive requests. */
export const LEASE_REQUEST_TOPIC = 'lease-request';
/** The topic of the direct channel on which proposers receive replies. */
export const LEASE_REPLY_TOPIC = 'lease-reply';

/** The longest lease that a voter grants. A voter that starts without saved state does not vote for this long. */
export const MAX_LEASE_MS: Millis = 10_000;
/**
 * The maximum ballot, epoch or claim ID. The limit is low enough that adding to such a number loses no floating-point
 * precision.
 */
export const MAX_LEASE_NUMBER = 2 ** 52;
/**
 * A duty's name cannot be longer than this, because the name is part of a tag and all tags together are limited to 512
 * bytes.
 */
const MAX_DUTY_NAME_LENGTH = 512;

const REQUEST_TYPES = ['inquire', 'prepare', 'propose', 'release'] as const;
const VOTES = ['free', 'promised', 'accepted', 'held', 'outbid', 'abstaining', 'unavailable'] as const;

/** A message from a proposer to a voter. The direct channel supplies the name of the sender. */
export interface LeaseRequest {
  /** `inquire` asks for the voter's state and changes nothing. `release` gets no reply. */
  readonly type: (typeof REQUEST_TYPES)[number];
  readonly duty: string;
  /**
   * A random ID that identifies one attempt to acquire the lease, including the renewals. A released ID is never
   * reused.
   */
  readonly claim: number;
  /** The ID of the claim that the proposer held before its agent restarted, or 0 if there is no such claim. */
  readonly replaces: number;
  /**
   * The sequence number of this request within its claim. The reply repeats the number, so the proposer can look up
   * when the request was sent.
   */
  readonly sequence: number;
  /**
   * The ballot number. A voter promises each ballot to only one claim, so ballots stay unique even if a proposer
   * restarts.
   */
  readonly ballot: number;
  /** The proposed epoch. Only `propose` requests use this field. */
  readonly epoch: number;
  /** The proposed length of the lease. Only `propose` requests use this field. */
  readonly leaseMs: Millis;
}

/**
 * A voter's answer. `free` answers an inquiry if no member holds the lease. Four values are refusals. `held` means that
 * another claim holds the lease. `outbid` means that the voter has promised a higher ballot. `abstaining` means that
 * the voter started without saved state. `unavailable` means that the voter cannot store its vote.
 */
export type Vote = (typeof VOTES)[number];

export interface LeaseReply {
  readonly vote: Vote;
  readonly duty: string;
  readonly claim: number;
  readonly sequence: number;
  /** The highest ballot that the voter has promised. */
  readonly ballot: number;
  /** The highest epoch that the voter has accepted. */
  readonly highestEpoch: number;
  /** The member that holds the lease according to this voter. Empty if the voter knows of no holder. */
  readonly holder: string;
  /** The epoch of the holder, or 0. */
  readonly epoch: number;
  /** The time until the holder's lease expires, or until an abstaining voter starts to vote. */
  readonly remainingMs: Millis;
  /**
   * True in the reply to an inquiry if the voter has reserved the lease for the inquirer's claim. Such a voter accepts
   * the claim's proposal as soon as its record is on disk.
   */
  readonly isReserved: boolean;
  /** True if the voter could not save a new grant. It still renews a saved one, so only reports use this field. */
  readonly cannotSave: boolean;
}

/** Wraps the codec `kind`, so that decoding throws if a value fails `isValid`. */
function checked<T>(kind: Kind<T>, isValid: (value: T) => boolean): Kind<T> {
  return {
    ...kind,
    read: (from) => {
      const value = kind.read(from);
      if (!isValid(value)) throw new WireError('msgpack-range', 'a field of a lease message is out of range');
      return value;
    },
  };
}

function oneOf<T extends string>(values: readonly T[]): Kind<T> {
  return checked(text, (value) => values.includes(value as T)) as Kind<T>;
}

/** True for a valid ballot, epoch or claim ID. */
export function isLeaseNumber(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= MAX_LEASE_NUMBER;
}

const leaseNumber = checked(i64, isLeaseNumber);
const duration = checked(u32, (ms) => ms <= MAX_LEASE_MS);
const dutyName = checked(text, (name) => name.length <= MAX_DUTY_NAME_LENGTH);

const REQUEST = struct<LeaseRequest>({
  type: ['Type', oneOf(REQUEST_TYPES)],
  duty: ['Duty', dutyName],
  claim: ['Claim', leaseNumber],
  replaces: ['Replaces', leaseNumber, 'omit-empty'],
  sequence: ['Seq', leaseNumber],
  ballot: ['Ballot', leaseNumber, 'omit-empty'],
  epoch: ['Epoch', leaseNumber, 'omit-empty'],
  leaseMs: ['Lease', duration, 'omit-empty'],
});

const REPLY = struct<LeaseReply>({
  vote: ['Vote', oneOf(VOTES)],
  duty: ['Duty', dutyName],
  claim: ['Claim', leaseNumber],
  sequence: ['Seq', leaseNumber],
  ballot: ['Ballot', leaseNumber, 'omit-empty'],
  highestEpoch: ['Highest', leaseNumber, 'omit-empty'],
  holder: ['Holder', text, 'omit-empty'],
  epoch: ['Epoch', leaseNumber, 'omit-empty'],
  remainingMs: ['Remaining', duration, 'omit-empty'],
  isReserved: ['Reserved', bool, 'omit-empty'],
  cannotSave: ['CannotSave', bool, 'omit-empty'],
});

export function encodeLeaseRequest(request: LeaseRequest): Uint8Array {
  return encode(REQUEST, request);
}

export function encodeLeaseReply(reply: LeaseReply): Uint8Array {
  return encode(REPLY, reply);
}

/** Returns undefined if the message is malformed or lacks a required field. */
export function decodeLeaseRequest(bytes: Uint8Array): LeaseRequest | undefined {
  const request = tryDecode(REQUEST, bytes);
  if (!request?.type || request.duty === '' || request.claim === 0) return undefined;
  const isIncomplete = request.type === 'propose' && (request.epoch === 0 || request.leaseMs === 0);
  return isIncomplete ? undefined : request;
}

/** Returns undefined if the message is malformed or lacks a required field. */
export function decodeLeaseReply(bytes: Uint8Array): LeaseReply | undefined {
  const reply = tryDecode(REPLY, bytes);
  return reply?.vote && reply.duty !== '' ? reply : undefined;
}

function tryDecode<T>(kind: Kind<T>, bytes: Uint8Array): T | undefined {
  try {
    return decode(kind, bytes);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
