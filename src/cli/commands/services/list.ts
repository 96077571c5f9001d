import { nearest } from '../../../base/suggest.ts';
import { defineCommand, EXIT, explained, failure, usageError, withAgent } from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { palette } from '../../style.ts';
import { explainServices } from './explain.ts';
import { instancesText, servicesText } from './text.ts';

export const command = defineCommand({
  command: 'services [name]',
  offers: [['register', 'deregister']],
  examples: [
    ['', 'List all services, with the number of healthy instances'],
    ['api', 'List the instances of api and explain any unhealthy ones'],
    ['api -json', 'Print the instances of api as JSON'],
  ],
  describe: [
    "Lists the services of the cluster, or the instances of one service. Members define services under 'services' in their configuration. A member with the tag role=NAME counts as an instance of the service NAME.",
    "Use 'reeve services register' and 'reeve services deregister' to add and remove services of this host at run time.",
  ].join('\n\n'),
  flagsAnywhere: true,
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, ...more] = args;
    if (more.length > 0) throw usageError('Give at most one service name');
    if (name === '') throw usageError('The service name is empty');
    const format = outputFormat(flags);
    return withAgent(context, flags, async (client) => {
      const ask = <T>(work: Promise<T>): Promise<T> => explained('Error listing services', work);
      const list = await ask(
        client.call('services', name === undefined ? { brief: format === 'text' } : { name }),
      );
      if (name !== undefined && list.services.length === 0) {
        const names = (await ask(client.call('services', { brief: true }))).services.map(
          (service) => service.name,
        );
        const near = ['list', 'ls'].includes(name) ? `${context.program} services` : nearest(name, names);
        const next = near === undefined ? "'reeve services' lists all services" : `did you mean '${near}'?`;
        throw failure(`No member provides a service named '${name}'; ${next}`);
      }
      // The members only explain unhealthy instances.
      const isHealthy = list.services.every(({ healthy, total }) => healthy === total);
      const members = isHealthy ? [] : await ask(client.members());
      const local = await ask(client.call('local-services'));
      const services = explainServices(list, members, local.services);
      const { colours, size } = context.screen;
      const text = name === undefined ? servicesText : instancesText;
      if (format === 'json') context.out.line(goJson({ ...list, services } as unknown as Json));
      else context.out.line(text(services, palette(colours), size().columns));
      return EXIT.ok;
    });
  },
});
