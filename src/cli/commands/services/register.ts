import type { RegisterRequest } from '../../../api/local-services.ts';
import { defineCommand, EXIT, explained, usageError, withAgent } from '../../command.ts';
import { positiveDuration } from '../../duration-flag.ts';
import { COUNT, FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { printRegistration } from './print-registration.ts';

export const command = defineCommand({
  command: 'services register',
  examples: [
    ['-name=web -port=8080 -tag=blue', 'Register the service web'],
    ['-name=db -port=5432 -check-tcp=localhost:5432', 'Register a service with a check'],
    ['-name=job -port=7000 -ttl=30s', 'Register for 30 seconds; repeat the command to renew'],
  ],
  describe: [
    'Registers a service of this host at run time. The registration persists across restarts of the agent. Registering the same ID again replaces the registration and restarts its TTL.',
    'A service that has checks receives no traffic until the checks have passed.',
  ].join('\n\n'),
  stray: ([word]) => `to name the service, use -name=${word}`,
  builder: {
    name: { type: 'string', value: 'name', describe: 'The name that clients look up. Required.' },
    id: {
      type: 'string',
      value: 'id',
      ifEmpty: 'The value of -id is empty',
      describe: 'Identifies this instance among the services of this host. Default: the name.',
    },
    port: { type: 'number', value: 'port', range: COUNT, describe: 'The port of the service. Required.' },
    address: {
      type: 'string',
      value: 'ip',
      describe:
        "The IP address of the service. Default: this member's address, which 0.0.0.0 and :: also mean.",
    },
    tag: { type: 'array', value: 'tag', describe: 'A tag of the instance. The flag may be repeated.' },
    weight: {
      type: 'number',
      value: 'n',
      range: COUNT,
      default: 1,
      describe: 'The share of traffic, relative to the other instances. Default: 1.',
    },
    fallback: {
      type: 'boolean',
      default: true,
      describe:
        'With -fallback=false, the instance is not listed while it fails, even if no instance is healthy. Use this for a primary.',
    },
    check: {
      type: 'array',
      value: 'name',
      describe: "Assign a check from the agent's configuration to the service. The flag may be repeated.",
    },
    'check-http': {
      type: 'string',
      value: 'url',
      ifEmpty: 'The value of -check-http is empty',
      describe: 'Check that this URL returns a status from 200 to 399.',
    },
    'check-tcp': {
      type: 'string',
      value: 'host:port',
      ifEmpty: 'The value of -check-tcp is empty',
      describe: 'Check that this address accepts TCP connections.',
    },
    'check-interval': {
      type: 'string',
      value: 'duration',
      describe: 'Time between the probes of -check-http or -check-tcp. Default: 10s.',
    },
    ttl: {
      type: 'string',
      value: 'duration',
      ifEmpty: 'The value of -ttl is empty',
      describe: 'Deregister the service unless this command is repeated within this duration, such as 30s.',
    },
    ...FORMAT_FLAGS,
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    const { name, id, port, address, tag, weight, check, ttl } = flags;
    const { 'check-http': checkHttp, 'check-tcp': checkTcp, 'check-interval': interval } = flags;
    if (name === '' || port === 0)
      throw usageError('-name and -port are required, such as -name=web -port=8080');
    if (weight === 0)
      throw usageError("-weight must be at least 1; to drain a service, use 'reeve maint on -service'");
    const format = outputFormat(flags);
    const request: RegisterRequest = {
      name,
      id: id || name,
      port,
      address,
      tags: tag,
      weight,
      ...(!flags.fallback && { noFallback: true }),
      checks: check,
      checkHttp,
      checkTcp,
      ...(interval !== '' && { checkIntervalMs: positiveDuration('check-interval', interval) }),
      ...(ttl !== '' && { ttlMs: positiveDuration('ttl', ttl) }),
    };
    const record = await withAgent(context, flags, (client) =>
      explained('Error registering the service', client.call('service-register', request)),
    );
    printRegistration(record, format, context);
    return EXIT.ok;
  },
});
