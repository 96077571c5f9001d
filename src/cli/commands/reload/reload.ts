import { defineCommand, EXIT, failure, usageError, withAgent } from '../../command.ts';
import { RPC_FLAGS } from '../../flags.ts';
import { askMembers, hasTargets, targetFlags } from '../remote/ask.ts';
import { reportAnswers } from '../remote/report.ts';
import { reloadLines, requestReload, showReload, warningsOf } from './request.ts';
import { isServiceStarting, reloadService } from './service.ts';

export const command = defineCommand({
  command: 'reload',
  examples: [
    ['', 'Apply the changed configuration files'],
    ['-tag role=web', "Reload the web servers, if they set 'remote_admin'"],
    ['-service', 'Reload the systemd service, whatever its RPC address and key are'],
  ],
  describe: [
    'Makes the agent read its configuration again, and returns when the agent has applied it. The output names the keys that changed, and the keys that take effect only after a restart.',
    "If the agent refuses the configuration, it keeps the previous one. The command then prints the reason and exits 1, and 'reeve health' warns until a reload succeeds. If the agent is starting or restarting, the command waits for up to a minute.",
    "With -node or -tag, each selected host reloads its own files, if it sets 'remote_admin'. The command exits 1 after a failure or a refusal, and 2 if a host could not be asked.",
  ].join('\n\n'),
  builder: {
    service: {
      type: 'boolean',
      describe:
        "Reload the agent of the systemd service, as 'systemctl reload reeve' does. Needs root, but no RPC address or key.",
    },
    ...targetFlags('Reload'),
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    if (hasTargets(flags)) {
      if (flags.service) throw usageError('-service cannot be combined with -node or -tag.');
      const answers = await withAgent(context, flags, (client) => askMembers(client, flags, 'reload', {}));
      return reportAnswers(answers, {
        context,
        format: 'text',
        targets: flags,
        reading: {
          text: (record) => [...reloadLines(record, context.program), ...warningsOf(record)].join('\n'),
          nobody: 'No selected host runs a reeve agent, so nothing was reloaded.',
        },
      });
    }
    if (flags.service) {
      if (flags['rpc-addr'] !== '') throw usageError('Give either -service or -rpc-addr.');
      await reloadService(context);
      return EXIT.ok;
    }
    const record = await requestReload(context, { flags: () => flags, isStarting: isServiceStarting });
    if (record === undefined)
      throw failure(
        "Error reloading: this agent is Serf, and has not reloaded. Run 'systemctl reload reeve', or send SIGHUP to the agent.",
      );
    showReload(record, context);
    return EXIT.ok;
  },
});
