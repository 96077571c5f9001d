import { messageOf } from '../../base/errors.ts';
import { listed } from '../../base/format.ts';
import { errorText, fixable, isForPerson } from '../../base/message.ts';
import { holdsToken } from '../../base/token-text.ts';
import { admit } from '../../setup/admission/admit.ts';
import { type Application, readAdmitCommand, readJoinedLine } from '../../setup/admission/command-line.ts';
import { decodeToken, issueToken, MIGRATION } from '../../setup/join/token.ts';
import { linesOf } from '../../system/lines.ts';
import { type CommandContext, defineCommand, EXIT, explained, usageError, withAgent } from '../command.ts';
import { type FlagValues, RPC_FLAGS } from '../flags.ts';
import { printable } from '../style.ts';

/** Each host takes a connection until it has joined. */
const MAX_PIPED_HOSTS = 500;
const MAX_LINE_BYTES = 1024 * 1024;

type Flags = FlagValues<typeof RPC_FLAGS>;

export const command = defineCommand({
  command: 'admit <address> [code..]',
  flagsAnywhere: true,
  examples: [
    ['10.0.0.2 n17ap-504xc-xz0we-ve6tn', "Admit the host whose 'join' has printed this command"],
    ['-', "Admit each host whose 'join -timeout' is piped into this command"],
  ],
  describe: [
    "Sends the gossip key to a host that waits in 'join ADDRESS', and waits until that host has joined. Only the host that printed the code can read the key. Requires full access to the agent.",
    `With -, reads the output of up to ${MAX_PIPED_HOSTS} 'join' commands from standard input, and fails unless all of those hosts have joined. A host that is already a member counts as joined.`,
  ].join('\n\n'),
  builder: RPC_FLAGS,
  handler: async ({ _: [address = '', ...groups], ...flags }, context) => {
    const isPiped = address === '-';
    if (isPiped === groups.length > 0 || holdsToken(address))
      throw usageError("Give the address and the code that 'join ADDRESS' prints on the new host.");
    await refuseWithoutKey(flags, context);
    if (isPiped) return admitPiped(flags, context);
    await admitHost({ address, code: groups.join('') }, flags, context);
    return EXIT.ok;
  },
});

async function refuseWithoutKey(flags: Flags, context: CommandContext): Promise<void> {
  const { keys } = await withAgent(context, flags, (client) =>
    explained('Error reading the key', client.call('join-info')),
  );
  if (keys.length > 0) return;
  throw fixable(
    'This host has no gossip key, so it cannot admit hosts.',
    "If it is the first host of a new cluster, run 'sudo reeve init', and repeat this command.",
    MIGRATION,
  );
}

/** Reads the key for each host, because it may be rotated while a pipe is open. */
async function admitHost(application: Application, flags: Flags, context: CommandContext): Promise<string> {
  const name = await admit(application, async () =>
    decodeToken(await withAgent(context, flags, (client) => issueToken(client, { keepHold: true }))),
  );
  context.out.line(`Admitted '${name}' (${printable(application.address)}).`);
  return name;
}

/** Reads until the input ends, so that each `join` can print its result. */
async function admitPiped(flags: Flags, context: CommandContext): Promise<number> {
  const admitted = new Set<string>();
  const joined = new Set<string>();
  const tryToAdmit = async (application: Application, earlier: number): Promise<boolean> => {
    try {
      if (earlier >= MAX_PIPED_HOSTS)
        throw fixable(
          `${printable(application.address)} was not admitted, because one command admits at most ${MAX_PIPED_HOSTS} hosts.`,
          'Repeat the pipe for the remaining hosts.',
        );
      admitted.add(await admitHost(application, flags, context));
      return true;
    } catch (error) {
      context.out.error(errorText(error, isForPerson(context)));
      return false;
    }
  };
  const results: Promise<boolean>[] = [];
  try {
    for await (const line of linesOf(context.stdin(), MAX_LINE_BYTES)) {
      const application = readAdmitCommand(line);
      if (application !== undefined) results.push(tryToAdmit(application, results.length));
      const name = readJoinedLine(line);
      if (name !== undefined && joined.size < MAX_PIPED_HOSTS) joined.add(name);
    }
  } catch (error) {
    await Promise.all(results);
    throw fixable(
      `Cannot read the rest of standard input, so no further host was admitted: ${messageOf(error)}.`,
      "Pipe only the output of 'join' into this command.",
    );
  }
  if (results.length === 0 && joined.size === 0)
    throw fixable(
      'There is no code in standard input, so no host was admitted.',
      "Without a terminal, 'join' prints a code only with -timeout, and only if its host lacks the key.",
    );
  const areAdmitted = (await Promise.all(results)).every(Boolean);
  await confirmMembers(joined.difference(admitted), flags, context);
  return areAdmitted ? EXIT.ok : EXIT.error;
}

/** Checks the hosts that needed no admission, as in the second run of a script. They may have joined another cluster. */
async function confirmMembers(
  names: ReadonlySet<string>,
  flags: Flags,
  context: CommandContext,
): Promise<void> {
  if (names.size === 0) return;
  const members = await withAgent(context, flags, (client) => client.members());
  const alive = new Set(members.filter(({ status }) => status === 'alive').map(({ name }) => name));
  for (const name of names.intersection(alive)) context.out.line(`'${printable(name)}' is already a member.`);
  const unlisted = [...names.difference(alive)];
  if (unlisted.length === 0) return;
  throw fixable(
    `'join' has succeeded on ${printable(listed(unlisted))} without an admission, but this host lists no such live member.`,
    "Check that 'join' was given an address in this host's cluster.",
  );
}
