// Formats the records of `monitor`. Serf prints values like Go's `%#v`, and existing programs parse that format.

import { hostPort, ipText } from '../../../base/address.ts';
import { bytesOfText, textOfBytes } from '../../../base/bytes.ts';
import type { LamportTime } from '../../../base/lamport-time.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { type EventTime, exactTimeOf } from '../../../events/event.ts';
import type { StreamedEvent } from '../../../servers/rpc/protocol.ts';
import { type Json, payloadJson } from '../../format.ts';
import { memberJson } from '../members/table.ts';

/** Converts an event to JSON. `type` is the event type, or `gap` if events were lost. */
export function eventJson(event: StreamedEvent): Json {
  switch (event.type) {
    case 'gap':
      return { type: 'gap', source: 'events', dropped: event.dropped };
    case 'user':
      return { type: 'user', ...namedJson(event), coalesce: event.coalesce };
    case 'query':
      return { type: 'query', id: event.id, ...namedJson(event) };
    default:
      return { type: event.type, members: event.members.map(memberJson) };
  }
}

interface Named extends EventTime {
  readonly name: string;
  readonly payload: Uint8Array | null;
}

function namedJson({ ltime, name, payload }: Named): { readonly [key: string]: Json } {
  return { ltime, name, ...payloadJson(payload) };
}

/**
 * Formatters for an event's values: human-readable, or in Serf's format for programs that parse that format.
 */
interface Values {
  text(text: string): string;
  number(value: LamportTime): string;
  payload(payload: Uint8Array | null): string;
  members(members: readonly MemberInfo[]): string;
}

const HUMAN_READABLE: Values = {
  text: JSON.stringify,
  number: String,
  payload: (payload) => (payload === null ? '<nil>' : JSON.stringify(textOfBytes(payload))),
  members: (members) => `[${members.map(memberText).join(', ')}]`,
};

const AS_SERF: Values = {
  text: goText,
  number: goNumber,
  payload: goBytes,
  members: (members) => `[]interface {}{${members.map(goMember).join(', ')}}`,
};

/** One event as a block of lines, in Serf's layout. */
export function eventText(event: StreamedEvent, forPeople: boolean): string {
  const lines = fields(event, forPeople ? HUMAN_READABLE : AS_SERF);
  return ['Event Info:', ...lines.map(([key, value]) => `\t${key}: ${value}`)].join('\n');
}

function fields(event: StreamedEvent, values: Values): readonly (readonly [string, string])[] {
  const kind = ['Event', values.text(event.type)] as const;
  switch (event.type) {
    case 'gap':
      return [kind, ['Dropped', values.number(event.dropped)]];
    case 'user':
      return [kind, ...named(event, values), ['Coalesce', String(event.coalesce)]];
    case 'query':
      return [kind, ['ID', values.number(event.id)], ...named(event, values)];
    default:
      return [kind, ['Members', values.members(event.members)]];
  }
}

function named({ name, payload, ...time }: Named, values: Values): readonly (readonly [string, string])[] {
  return [
    ['LTime', values.number(exactTimeOf(time))],
    ['Name', values.text(name)],
    ['Payload', values.payload(payload)],
  ];
}

function memberText(member: MemberInfo): string {
  const addr = hostPort({ ip: ipText(member.addr) ?? '', port: member.port });
  return JSON.stringify({
    name: member.name,
    addr,
    status: member.status,
    tags: Object.fromEntries(member.tags),
  });
}

function goMember(member: MemberInfo): string {
  return goMap([
    ['Addr', goBytes(member.addr, '[]uint8')],
    ['DelegateCur', goNumber(member.delegateCur)],
    ['DelegateMax', goNumber(member.delegateMax)],
    ['DelegateMin', goNumber(member.delegateMin)],
    ['Name', goText(member.name)],
    ['Port', goNumber(member.port)],
    ['ProtocolCur', goNumber(member.protocolCur)],
    ['ProtocolMax', goNumber(member.protocolMax)],
    ['ProtocolMin', goNumber(member.protocolMin)],
    ['Status', goText(member.status)],
    ['Tags', goMap([...member.tags].map(([tag, value]) => [tag, goText(value)]))],
  ]);
}

const SHORT: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
};
/** A quote, a backslash, or any character other than a space, a letter, a mark, a number, punctuation or a symbol. */
const NOT_PRINTED = /["\\]|(?! )[^\p{L}\p{M}\p{N}\p{P}\p{S}]/gu;

export function goText(text: string): string {
  return `"${text.replace(NOT_PRINTED, escaped)}"`;
}

function escaped(found: string): string {
  const short = SHORT[found];
  if (short !== undefined) return short;
  const code = found.codePointAt(0) as number;
  const hex = (digits: number): string => code.toString(16).padStart(digits, '0');
  if (code < 0x80) return `\\x${hex(2)}`;
  // A lone surrogate represents a byte that is not valid UTF-8 (base/bytes.ts).
  if (/\p{Surrogate}/u.test(found)) return `\\x${bytesOfText(found).toHex()}`;
  return code < 0x10000 ? `\\u${hex(4)}` : `\\U${hex(8)}`;
}

/**
 * Formats a number as Serf prints it. Go decodes values of up to seven bits as signed integers and prints them in
 * decimal. Go decodes larger values as unsigned integers and prints them in hex.
 */
export function goNumber(value: number): string {
  return value < 0x80 ? String(value) : `0x${value.toString(16)}`;
}

/** @param type the Go type name: `[]byte` at the top level, `[]uint8` inside other values */
export function goBytes(bytes: Uint8Array | null, type = '[]byte'): string {
  if (bytes === null) return '<nil>';
  return `${type}{${[...bytes].map((byte) => `0x${byte.toString(16)}`).join(', ')}}`;
}

/** Formats a Go map from already formatted values, sorted by key. */
export function goMap(fields: readonly (readonly [name: string, value: string])[]): string {
  const sorted = [...fields].sort(([a], [b]) => (a < b ? -1 : 1));
  return `map[interface {}]interface {}{${sorted.map(([name, value]) => `${goText(name)}:${value}`).join(', ')}}`;
}
