import { resolve } from 'node:path';
import { parseDuration } from '../../../base/duration.ts';
import { messageOf } from '../../../base/errors.ts';
import { type CommandContext, readTags, usageError } from '../../command.ts';
import { Admission } from './admission.ts';
import { findMember } from './find-member.ts';
import type { SetupFlags } from './flags.ts';
import { readToken, splitArguments } from './read-token.ts';
import { setUp } from './set-up.ts';

type JoinFlags = SetupFlags & { readonly ephemeral: boolean; readonly force: boolean } & Readonly<
    Record<'timeout' | 'token-file', string>
  >;

/** `join TOKEN`: verifies the token, sets the host up, and waits until the cluster lists it. */
export async function joinWithToken(
  args: readonly string[],
  flags: JoinFlags,
  context: CommandContext,
): Promise<void> {
  const tags = readTags(flags.tag);
  const timeoutMs = readTimeout(flags.timeout);
  const { source, entries } = splitArguments(args, flags['token-file']);
  const token = await readToken(source, flags['token-file'], context);
  const answer = await findMember(
    { token, entries, directory: resolve(flags['config-dir']), timeoutMs },
    context,
  );
  const admission = new Admission(token, answer, context);
  const check = admission.checkName.bind(admission);
  const setup = {
    flags,
    tags,
    token,
    entries,
    answer,
    check,
    ephemeral: flags.ephemeral,
    force: flags.force,
  };
  await setUp(setup, context, async (client) => client && (await admission.awaitMembership(client)));
}

function readTimeout(text: string): number {
  try {
    return text === '' ? 0 : parseDuration(text);
  } catch (error) {
    throw usageError(`-timeout takes a duration such as 5m: ${messageOf(error)}`);
  }
}
