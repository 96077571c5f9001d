import type { MemberInfo } from '../../../../events/event.ts';
import { type StatusOrigin, statusOriginOf } from '../../../../runtime/history/reader.ts';
import { Expressions } from '../../../../system/expressions.ts';
import type { RpcBackend } from '../../backend.ts';
import type { WireStruct } from '../../protocol.ts';
import { wireListStruct, wireText } from '../../wire/codec.ts';
import { boolField, textField, textMapField } from '../../wire/fields.ts';
import { memberBody } from '../../wire/records.ts';
import type { Command } from './command.ts';

/** Lists every known member, including members that have failed or left. */
export const members: Command = {
  emptyBody: { Members: [] },
  run: ({ backend }) => ({ body: wireListStruct('Members', backend.members(), memberBody) }),
};

/**
 * Lists the members whose tags, status and name match the request. If an expression is invalid, the reply has an error
 * and an empty list. Serf closes the connection instead. Four request fields are reeve extensions. `Warn` adds
 * `Warnings`, which explain why the list may be inaccurate. `Agents` adds each member's agent software. `Since` adds
 * the time of each member's last status change. `Absent` adds `ExpectedBack`, and the members that have not returned
 * since the agent started. Without these fields, the reply has exactly Serf's fields.
 */
export const membersFiltered: Command = {
  emptyBody: { Members: [] },
  run({ backend }, body) {
    const expressions = new Expressions();
    const tags = [...textMapField(body, 'Tags')].map(([tag, text]) => ({
      tag,
      fits: expressions.matching(text),
    }));
    const status = expressions.optional(textField(body, 'Status'));
    const name = expressions.optional(textField(body, 'Name'));
    const wanted = (member: MemberInfo): boolean =>
      tags.every(({ tag, fits }) => fits(member.tags.get(tag) ?? '')) &&
      (status?.(member.status) ?? true) &&
      (name?.(member.name) ?? true);
    const absent = boolField(body, 'Absent') ? backend.membersWithAbsent?.() : undefined;
    const members = (absent ?? backend.members()).filter(wanted);
    const entry = entryFor(backend, { agent: boolField(body, 'Agents'), since: boolField(body, 'Since') });
    const warnings = boolField(body, 'Warn') ? { Warnings: backend.networkProblems() } : {};
    return { body: wireListStruct('Members', members, entry, warnings) };
  },
};

/** One member of the reply, with any requested extension fields. */
function entryFor(
  { history }: Pick<RpcBackend, 'history'>,
  asked: { readonly agent: boolean; readonly since: boolean },
): (member: MemberInfo) => WireStruct {
  return (member) => ({
    ...(asked.agent && member.agent !== undefined && { Agent: member.agent }),
    ...memberBody(member),
    ...(member.expectedBack !== undefined && { ExpectedBack: member.expectedBack }),
    ...(asked.since && statusOriginBody(statusOriginOf(history, member))),
  });
}

function statusOriginBody({ since, reportedBy }: StatusOrigin): WireStruct {
  return {
    ...(reportedBy !== undefined && { ReportedBy: wireText(reportedBy) }),
    ...(since !== undefined && { Since: since }),
  };
}
