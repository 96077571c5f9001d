import { describe, expect, it } from 'vitest';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { member, response, run, streamOf } from '../fake-context.ts';

const instance = (node: string, status: string, more: object = {}) => ({
  ...{
    id: 'api',
    name: 'api',
    node,
    address: '10.0.0.1',
    port: 9000,
    tags: [],
    weight: 1,
    source: 'service',
  },
  ...{ status, healthy: status === 'passing', ...more },
});

const INSTANCES = [
  instance('a', 'failing'),
  instance('b', 'maintenance'),
  instance('c', 'maintenance'),
  instance('d', 'failed'),
  instance('e', 'passing', { tags: Array.from({ length: 12 }, (_, at) => `label-${at}`) }),
];

function agent(more: Partial<AgentClient> = {}) {
  const asked: unknown[] = [];
  const call = async (command: string, body?: { readonly name?: string }): Promise<unknown> => {
    asked.push([command, body]);
    if (command === 'maint') return { node: 'a', on: false, notes: [] };
    if (command === 'local-services')
      return {
        node: 'a',
        services: [{ id: 'api', name: 'api', check_problem: "check 'up' fails: HTTP 500" }],
      };
    if (command !== 'services') return { node: 'a', id: 'web', outcome: 'registered', notes: [] };
    const services = [{ name: 'api', healthy: 1, total: 5, instances: INSTANCES }];
    return { node: 'a', services: (body?.name ?? 'api') === 'api' ? services : [] };
  };
  const members = async () => [member('b', { tags: new Map([['maint', 'kernel '.repeat(9)]]) }), member('c')];
  return { client: { call: call as AgentClient['call'], members, ...more }, asked };
}

describe('services', () => {
  it.each([
    [[], { brief: true }],
    [['-json'], { brief: false }],
    [['api'], { name: 'api' }],
  ])('with %j requests %j, because only the overview shows no healthy instances', async (words, request) => {
    const { client, asked } = agent();
    await run(['services', ...words], { client });
    expect(asked[0]).toEqual(['services', request]);
  });

  it('lists healthy and total instances, with reasons, in 80 columns', async () => {
    expect((await run(['services'], agent())).stdout.split('\n')).toEqual([
      'SERVICE  HEALTHY  PROBLEMS',
      "api      1/5      a: check 'up' fails: HTTP 500",
      '                  b: the host is in maintenance: kernel kernel kernel kernel ke…',
      '                  c: the service is in maintenance',
      '                  and 1 more instance',
      '',
    ]);
  });

  it('wraps the details of one service at 80 columns', async () => {
    const { stdout } = await run(['services', 'api'], agent());
    expect(stdout).toContain('d     10.0.0.1:9000  failed       1\n  the host has failed\n');
    expect(stdout).toContain('label-11');
    expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
  });

  it('includes the reason in JSON', async () => {
    const { services } = JSON.parse((await run(['services', 'api', '-json'], agent())).stdout);
    expect(services[0].instances[3]).toEqual({ ...INSTANCES[3], reason: 'the host has failed' });
  });

  it('fails for an unknown service and suggests a name', async () => {
    expect(await run(['services', 'apy'], agent())).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("did you mean 'api'?"),
    });
  });

  it("registers with Consul's flags", async () => {
    const { client, asked } = agent();
    await run('services register -name web -port=80 -tag=a -tag=b -ttl=30s'.split(' '), { client });
    const request = { id: 'web', port: 80, tags: ['a', 'b'], ttlMs: 30_000 };
    expect(asked).toEqual([['service-register', expect.objectContaining(request)]]);
  });

  it.each([
    ['services register -name=web', /-name and -port are required/],
    ['services register -name=web -prot=80', /not defined: -prot; did you mean -port\?/],
    ['services deregister', /exactly one service/],
    ['maint on -service=', /-service is empty/],
  ])("rejects '%s' without calling the agent", async (line, message) => {
    const { client, asked } = agent();
    const { code, stderr } = await run(line.split(' '), { client });
    expect([code, stderr, asked]).toEqual([1, expect.stringMatching(message), []]);
  });
});

describe('maint with services', () => {
  it('lists a service in maintenance, but not the services of a host in maintenance', async () => {
    expect((await run(['maint', '-service=api'], agent())).stdout).toBe(
      'Service api on c is in maintenance\n',
    );
  });

  it('lists hosts if the agent is a release without services', async () => {
    const call = async (command: string): Promise<unknown> => {
      if (command !== 'maint') throw new Error('Unsupported command');
      return { node: 'a', on: false, notes: [] };
    };
    const { code, stdout } = await run(['maint'], agent({ call: call as AgentClient['call'] }));
    expect([code, stdout]).toEqual([0, expect.stringContaining('b is in maintenance')]);
  });

  it('does not send another member the query that drains a whole host', async () => {
    const names: string[] = [];
    const query = async ({ name }: { readonly name: string }) => {
      names.push(name);
      return streamOf([response('c', '{"record":{"node":"c","service":"api","on":true,"notes":[]}}')]);
    };
    const { code } = await run(['maint', 'on', '-service=api', '-node=c'], agent({ query } as never));
    expect([code, names]).toEqual([0, ['reeve:service-maint']]);
  });
});
