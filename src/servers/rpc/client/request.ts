// An agent closes the connection, with all its streams, if it cannot decode a request. The client therefore decodes each
// request as the agent would, before it sends the request.

import { OPERATIONS, type RpcOperationName } from '../../../api/operations.ts';
import { CodedError, messageOf, WireError } from '../../../base/errors.ts';
import { COMMANDS, type CommandName, isCommand, type WireStruct, type WireValue } from '../protocol.ts';
import { encodeFrame, wireEncoded } from '../wire/codec.ts';
import {
  boolField,
  bytesField,
  type Fields,
  fieldsOf,
  int64Field,
  integerField,
  textField,
  textMapField,
  textsField,
  uint64Field,
} from '../wire/fields.ts';
import { CLIENT_LIMITS, FrameReader } from '../wire/framing.ts';
import { readRequest } from '../wire/requests.ts';

/** A request that is ready to be sent, and to be repeated. It shares no buffer with the caller. */
export interface Request {
  readonly command: CommandName;
  readonly body?: WireValue;
  /** Asks for a warning in the request's header, because the command has no body. */
  readonly wantsWarning?: boolean;
}

type FieldReaders = Readonly<Record<string, (body: Fields, name: string) => unknown>>;

const KEY_FIELDS: FieldReaders = { Key: textField, Force: boolField };

/** The fields that the agent reads from Serf's commands, in server/commands/. */
export const SERF_FIELDS: Readonly<Record<Exclude<CommandName, RpcOperationName>, FieldReaders>> = {
  handshake: { Version: (body, name) => integerField(body, name, -0x8000_0000, 0x7fff_ffff) },
  auth: { AuthKey: textField },
  event: { Name: textField, Payload: bytesField, Coalesce: boolField, Warn: boolField },
  'force-leave': { Node: textField, Prune: boolField },
  join: { Existing: textsField, Replay: boolField, Warn: boolField, NoMerge: boolField },
  leave: {},
  members: {},
  'members-filtered': {
    Tags: textMapField,
    Status: textField,
    Name: textField,
    Absent: boolField,
    Agents: boolField,
    Since: boolField,
    Warn: boolField,
  },
  tags: { Tags: textMapField, DeleteTags: textsField },
  stream: { Type: textField },
  monitor: { LogLevel: textField },
  stop: { Stop: uint64Field },
  query: {
    Name: textField,
    Payload: bytesField,
    FilterNodes: textsField,
    FilterTags: textMapField,
    RequestAck: boolField,
    RelayFactor: (body, name) => integerField(body, name, 0, 0xff),
    Timeout: int64Field,
    Until: textField,
    FollowUp: boolField,
  },
  respond: { ID: uint64Field, Payload: bytesField },
  'install-key': KEY_FIELDS,
  'use-key': KEY_FIELDS,
  'remove-key': KEY_FIELDS,
  'list-keys': {},
  stats: {},
  'get-coordinate': { Node: textField },
};

/**
 * Encodes a request.
 *
 * @param makeBody builds the body from the caller's arguments; if it throws, an argument has the wrong type
 * @throws CodedError `ERR_ARGUMENT`
 */
export function checkedRequest(command: CommandName, makeBody?: () => WireStruct | undefined): Request {
  if (typeof command !== 'string' || !isCommand(command))
    throw new CodedError('ERR_ARGUMENT', `'${String(command)}' is not an RPC command, so nothing was sent`);
  if (!COMMANDS[command].request) return { command };
  try {
    const body = makeBody?.();
    if (body === undefined) throw new WireError('ERR_RPC_FIELD', 'the request needs a body');
    const bytes = encodeFrame(body);
    readAsAgent(command, bytes);
    return { command, body: wireEncoded(bytes) };
  } catch (cause) {
    if (cause instanceof CodedError && cause.code === 'ERR_ARGUMENT') throw cause;
    const hint = cause instanceof WireError ? '' : '; give lists as arrays, and tags as a Map';
    const text = `an argument of '${command}' is invalid, so nothing was sent: ${messageOf(cause)}${hint}`;
    throw new CodedError('ERR_ARGUMENT', text, { cause });
  }
}

/** Throws a WireError if the agent would throw one. */
function readAsAgent(command: CommandName, bytes: Uint8Array): void {
  const reader = new FrameReader(CLIENT_LIMITS);
  reader.push(bytes);
  const body = fieldsOf(reader.next(), 'the request');
  if (isOperation(command)) readRequest(OPERATIONS[command].request, body);
  else for (const [name, read] of Object.entries(SERF_FIELDS[command])) read(body, name);
}

export function isOperation(name: string): name is RpcOperationName {
  return Object.hasOwn(COMMANDS, name) && Object.hasOwn(OPERATIONS, name);
}
