import { describe, expect, it } from 'vitest';
import type { AgentClient } from '../../../src/cli/command.ts';
import { type FakeWorld, member, run, streamOf } from './fake-context.ts';

const membersFiltered: AgentClient['membersFiltered'] = async (_filter, onWarning) => {
  onWarning?.('this node hears nobody');
  return [member('web1', { tags: new Map([['role', 'web']]) }), member('db1')];
};

describe('a command called serf', () => {
  const terminal: FakeWorld = {
    program: 'serf',
    client: { membersFiltered, forceLeave: async () => undefined, members: async () => [] },
    screen: { interactive: true, colours: true, showsErrors: true },
  };

  it('writes what Serf does on a terminal too, as scripts read one by ssh -t or docker exec -t', async () => {
    expect(await run(['members'], terminal)).toMatchObject({
      code: 0,
      stdout: 'web1  127.0.0.1:7946  alive  role=web\ndb1   127.0.0.1:7946  alive\n',
    });
    expect((await run(['members'], { ...terminal, program: 'reeve' })).stdout).toContain('NAME');
  });

  it('adds nothing on stderr, which many scripts read together with stdout', async () => {
    const words = ['members', '-format=json'];
    expect(await run(words, terminal)).toMatchObject({ code: 0, stderr: '' });
    expect((await run(words, { ...terminal, program: 'reeve' })).stderr).not.toBe('');
  });

  it('shows the columns of Serf alone, also those of -detailed', async () => {
    const client = {
      membersFiltered: (async (filter) => [
        member('a', filter.agents ? { agent: 'reeve 9' } : {}),
      ]) as typeof membersFiltered,
    };
    const words = ['members', '-detailed'];
    expect((await run(words, { ...terminal, client })).stdout).toMatch(
      /Available Protocol Range: \[\d, \d\]\n$/,
    );
    expect((await run(words, { program: 'reeve', client })).stdout).toContain('Agent: reeve 9');
  });

  it('still warns where it changes something', async () => {
    expect((await run(['force-leave', 'nobody'], terminal)).stderr).toContain("No member is called 'nobody'");
  });

  it('prints the full error when it fails', async () => {
    const query = async () => streamOf([]);
    const world = { ...terminal, client: { members: async () => [member('a')], query } };
    expect(await run(['query', '--strict', 'up'], world)).toMatchObject({
      code: 4,
      stderr: expect.stringContaining('No answer from: a'),
    });
    expect(await run(['event'], terminal)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('An event name must be specified.'),
    });
  });
});
