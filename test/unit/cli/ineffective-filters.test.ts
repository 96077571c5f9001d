import { describe, expect, it } from 'vitest';
import { type FakeWorld, member, response, run, streamOf } from './fake-context.ts';

const TERMINAL = { interactive: true, showsErrors: true };
const withRole = (name: string, role: string) => member(name, { tags: new Map([['role', role]]) });
const MEMBERS = [withRole('store', 'db-main'), withRole('edge', 'loadbalancer')];

describe('query', () => {
  const query = (words: string[], world: FakeWorld = {}, members = MEMBERS) => {
    const client = {
      members: async () => members,
      membersFiltered: async () => [...members, member('absent', { status: 'failed' })],
      query: async () => streamOf(members.map(({ name }) => response(name, 'ok'))),
    };
    return run(['query', ...words, 'up'], { client, ...world });
  };

  it('fails if its filter matches nobody', async () => {
    const client = { members: async () => MEMBERS, query: async () => streamOf([]) };
    expect(await run(['query', '-tag=role=wbe', 'up'], { client })).toMatchObject({
      code: 4,
      stderr: 'No member was queried: no live member matches the filters.\n',
    });
  });

  it('suggests the nearest name for an unknown node', async () => {
    expect(await query(['-node=stroe', '-node=edge', '-node=absent'])).toMatchObject({
      code: 4,
      stderr: expect.stringMatching(
        /^No member is called 'stroe'. Did you mean 'store'\? 'reeve members' lists all members.\nNo answer/,
      ),
    });
  });

  it.each<FakeWorld>([{ program: 'serf' }, { env: { SERF_EVENT: 'query' } }, { screen: TERMINAL }])(
    'adds nothing about an unknown node to JSON with %j',
    async (world) => expect((await query(['-json', '-node=stroe'], world)).stderr).not.toContain('is called'),
  );

  it('refuses a wildcard that reaches other values', async () => {
    const { code, stderr } = await query(['-tag=role=db*']);
    expect(code).toBe(1);
    expect(stderr).toContain('not a wildcard, so it matches edge (role=loadbalancer).');
    expect(stderr).toContain('role=^db.*$');
  });

  it('accepts a wildcard that reaches only its prefix, and an explicit pattern', async () => {
    expect((await query(['-tag=role=db*'], {}, [withRole('a', 'db2'), withRole('b', 'web')])).stderr).toBe(
      '',
    );
    expect((await query(['-tag=role=.*db.*'], {}, [withRole('a', 'mongodb')])).stderr).toBe('');
  });
});

describe('members', () => {
  it.each([
    ['-tag=role=wbe', /^No member matches the filters\. .* whole value\.\n$/],
    ['-name=stor', /^No member matches the filters\. .* whole value\.\n$/],
    ['-status=(failed|left)', /^No member matches the filters\.\n$/],
    ['-status=dead', /^Warning: -status=dead matches no status; .*\n$/],
  ])('explains an empty list for %s, but only to a person', async (flag, text) => {
    const shown = await run(['members', flag], { screen: TERMINAL });
    expect(shown).toMatchObject({ code: 0, stderr: expect.stringMatching(text) });
    expect((await run(['members', flag])).stderr).toBe('');
    expect((await run(['members', '-json', flag], { screen: TERMINAL })).stderr).toBe('');
    expect((await run(['members', flag], { screen: TERMINAL, program: 'serf' })).stderr).toBe('');
  });

  it('adds nothing if a member matches', async () => {
    const world = { screen: TERMINAL, client: { members: async () => MEMBERS } };
    expect((await run(['members', '-status=al.*'], world)).stderr).toBe('');
  });
});
