import { messageOf } from '../../base/errors.ts';
import { holdsToken } from '../../base/token-text.ts';
import { joinAdvice } from '../../servers/rpc/client/join-advice.ts';
import { parseFlags, splitLine, yargsArgs } from '../argv.ts';
import { defineCommand, explained, failure, usageError, withAgent } from '../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../flags.ts';
import { givesAdvice } from '../likely-mistake.ts';
import { reportChange } from '../report-change.ts';
import { portOfSelfJoin } from './join-self.ts';
import { SETUP_FLAGS } from './setup/flags.ts';

const TOKEN_FLAGS = {
  ...SETUP_FLAGS,
  ephemeral: { type: 'boolean', describe: 'Mark this host as never expected back, like a spot instance.' },
  force: {
    type: 'boolean',
    describe: "Replace the keyring of a host that missed a key rotation with the token's key.",
  },
  timeout: {
    type: 'string',
    value: 'duration',
    describe: 'Keep trying for this long until a member answers. By default, try once.',
  },
  'token-file': {
    type: 'string',
    value: 'path',
    offer: 'files',
    ifEmpty: 'The value of -token-file is empty; give the path of a file',
    describe: 'Read the token from this file.',
  },
} as const;

const FLAGS = {
  replay: { type: 'boolean', describe: 'Replay past user events. Only with addresses.' },
  ...TOKEN_FLAGS,
  ...FORMAT_FLAGS,
  ...RPC_FLAGS,
} as const;

export const command = defineCommand({
  command: 'join [token|address..]',
  examples: [
    ['-tag role=web reeve1-…', "Set this host up with the token from 'init' or 'token'"],
    ['-timeout 5m reeve1-… seed.example', 'Also find members by this name, and wait for them'],
    ['-token-file /run/token', 'Read the token from a file; - reads it from stdin'],
    ['-force reeve1-…', 'Bring this host back after it missed a key rotation'],
    ['10.0.0.1', 'Join the cluster that this address belongs to'],
    ['10.0.0.1:7950 db.example', 'Try several addresses; at least one must respond'],
    ['-replay 10.0.0.1', 'Also receive past user events'],
  ],
  describe: [
    'With a token, makes this host a member of an encrypted cluster. Verifies the token against a member, saves the key, enables and starts the reeve service, and waits until a member has reached this host. The command is idempotent, and replaces a different key only with -force. If no systemd unit uses the configuration directory, it only writes the files and prints the command that starts the agent.',
    'Addresses after the token find members if the hosts in the token no longer exist. They take every form of retry_join, such as a DNS name, srv+ or exec:, and are saved there. The configured retry_join is tried too.',
    "The token is a secret, and sudo's log and ps show arguments. To avoid that, use - or -token-file. The flags -tag, -ephemeral, -force, -iface, -advertise, -timeout, -config-dir and -token-file apply only to a token.",
    'Without a token, joins the running agent to a cluster through at least one existing member. Each address is a host name or an IP address, with an optional gossip port. The default is the gossip port that the local agent listens on.',
  ].join('\n\n'),
  flagsAnywhere: 'own',
  builder: FLAGS,
  handler: async ({ _: args, ...flags }, context, given) => {
    // Flags may follow a token even if the program is invoked as `serf`.
    const rest = splitLine(args, FLAGS, true);
    const line = { ...rest, given: [...given, ...rest.given] };
    if (line.given.some(({ name }) => name === 'token-file') || (await includesToken(args))) {
      const all = parseFlags(yargsArgs(line, FLAGS), FLAGS);
      if (all === undefined) throw usageError('A flag after the token is unknown or lacks its value.');
      if (all.replay) throw usageError('-replay applies only to addresses, not to a token.');
      const { joinWithToken } = await import('./setup/join-cluster.ts');
      return reportChange(outputFormat(all) === 'json', context, (shown) =>
        joinWithToken(rest.args, all, shown),
      );
    }
    const misplaced = line.given.find(({ name }) => Object.hasOwn(TOKEN_FLAGS, name));
    if (misplaced !== undefined) {
      const instead: Readonly<Record<string, string>> = {
        ephemeral: ' Without a token, set "ephemeral": true in the configuration.',
        tag: ` To tag a running agent, use '${context.program} tags -save -set key=value'.`,
      };
      throw usageError(
        `-${misplaced.name} needs a join token, which '${context.program} token' prints on a member.${instead[misplaced.name] ?? ''}`,
      );
    }
    if (args.length === 0) throw usageError('At least one address to join must be specified.');
    const json = outputFormat(flags) === 'json';
    return withAgent(context, flags, (client) =>
      reportChange(json, context, async ({ out }) => {
        const alive = async () =>
          (json ? await client.members() : [])
            .filter(({ status }) => status === 'alive')
            .map(({ name }) => name);
        const before = new Set(await alive());
        const warnings: string[] = [];
        const joining = client.join(args, flags.replay, (text) => warnings.push(text));
        const count = await explained('Error joining the cluster', joining.catch(advised));
        if (warnings.length > 0)
          throw failure(`Error joining the cluster: contacted ${count} nodes, but ${warnings.join('; ')}.`);
        out.line(`Successfully joined cluster by contacting ${count} nodes.`);
        if (givesAdvice(context)) {
          for (const { name } of rest.given)
            out.error(`Warning: -${name} was taken as an address, not as a flag.`);
          const port = await portOfSelfJoin(client, args, count).catch(() => undefined);
          if (port !== undefined)
            out.error(
              `Warning: the agent reached only itself, on port ${port}, so it joined no other member. An address without a port uses the agent's own gossip port. Give another agent's address as HOST:PORT, or select the joining agent with -rpc-addr.`,
            );
        }
        return (await alive()).some((name) => !before.has(name));
      }),
    );
  },
});

/**
 * True if an argument is meant as a token, even a damaged one. Such an argument must not reach the agent or DNS.
 * Throws if the argument could be a truncated token or an unknown host.
 */
async function includesToken(args: readonly string[]): Promise<boolean> {
  if (args.some((word) => word === '-' || holdsToken(word))) return true;
  const [only = ''] = args;
  if (args.length !== 1 || !/^reeve1-[^.:/]*$/.test(only)) return false;
  // Only the resolver can tell the start of a token from a host name such as `reeve1-db`.
  if (!/^[a-z\d-]+[a-z\d]$/.test(only)) return true;
  const { lookup } = await import('node:dns/promises');
  if ((await lookup(only).catch(() => undefined)) !== undefined) return false;
  throw failure(
    "The argument is not a valid join token, and no such host was found. Nothing was changed. Check the host name, or copy the whole token from 'reeve token' on a member.",
  );
}

/** Rethrows the error of a failed join. Appends suggested fixes below the reasons for the failure. */
function advised(error: unknown): never {
  const text = messageOf(error);
  const advice = joinAdvice(text);
  if (advice.length === 0) throw error;
  throw failure([text.trimEnd(), ...advice].join('\n'), error);
}
