import { describe, expect, it } from 'vitest';
import { findRejected, MAX_REJECTED, type Trial } from '../../../../src/features/render/rejected.ts';
import { commands, host, outcomeOf, put, run, scratch, sh, spec, text } from './samples.ts';

const files = scratch();
const hosts = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, index) => host(`${prefix}${index}`, index + 1));
const rejectsBad: Trial = async (members) => members.find(({ name }) => name.startsWith('bad'))?.name;

describe('the search for rejected members', () => {
  it('finds each member that makes the check fail', async () => {
    const members = [host('bad1', 1), ...hosts('web', 50), host('bad2', 2)];
    expect(await findRejected(members, '', rejectsBad)).toEqual([
      { name: 'bad1', why: 'the check rejects the member: bad1' },
      { name: 'bad2', why: 'the check rejects the member: bad2' },
    ]);
  });

  it('keeps members of the current file that other configuration refers to', async () => {
    const needsDb: Trial = async (members) =>
      members.some(({ name }) => name === 'db') ? await rejectsBad(members) : 'db is missing';
    const members = [host('app', 1), host('bad', 2), host('db', 3)];
    expect(await findRejected(members, 'host db\n', needsDb)).toMatchObject([{ name: 'bad' }]);
  });

  it('gives up when too many members are rejected', async () => {
    const members = [host('web', 1), ...hosts('bad', MAX_REJECTED + 1)];
    expect(await findRejected(members, '', rejectsBad)).toBeUndefined();
  });

  it('gives up after a few runs when the check rejects every file', async () => {
    let runs = 0;
    expect(await findRejected(hosts('web', 200), '', async () => `run ${++runs}`)).toBeUndefined();
    expect(runs).toBeLessThan(20);
  });
});

describe('a render with leave_out_rejected', () => {
  const members = [host('a', 2), host('bad', 3), host('c', 4)];
  const renderer = (check: string) =>
    spec(files.path('f'), {
      leaveOutRejected: true,
      commands: commands({ check: sh(check), reload: sh(`echo x >> ${files.path('reloads')}`) }),
    });

  it('writes the file for the other members, reports the rejected one, and reloads only once', async () => {
    const picky = renderer('! grep bad "$REEVE_STAGED"');
    const leftOut = [{ name: 'bad', why: 'the check rejects the member: /bin/sh: exit 1: 10.0.0.3 bad' }];
    expect(await run(picky, members)).toMatchObject({ outcome: 'created', leftOut });
    expect(await run(picky, members)).toMatchObject({ outcome: 'unchanged', leftOut });
    expect([text(files.path('f')), text(files.path('reloads'))]).toEqual(['10.0.0.2 a\n10.0.0.4 c\n', 'x\n']);
  });

  it('fails and keeps the file when the check rejects every file', async () => {
    put(files.path('f'), 'old');
    expect(outcomeOf(await run(renderer('false'), members))).toBe('ERR_RENDER_CHECK');
    expect(text(files.path('f'))).toBe('old');
  });
});
