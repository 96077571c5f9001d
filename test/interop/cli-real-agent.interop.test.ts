import { afterAll, expect, it } from 'vitest';
import { reeveCli, serfCli, startSerf, stopAll } from '../support/agents.ts';
import { describeWithSerf } from '../support/interop.ts';
import { describeCommandLines, expectSameFailure } from './cli-suite.ts';

afterAll(stopAll);

describeWithSerf("our command line and Serf's against a real agent", () => {
  describeCommandLines({ start: startSerf, net: '127.81' });
});

describeWithSerf('commands that need no agent', () => {
  it('have the same exit codes', async () => {
    for (const args of [
      [],
      ['-h'],
      ['bogus'],
      ['members', '-h'],
      ['version'],
      ['members', '-v'],
      ['keygen'],
    ]) {
      const [theirs, ours] = await Promise.all([serfCli(args), reeveCli(args)]);
      expect({ args, code: ours.code }).toEqual({ args, code: theirs.code });
    }
  });

  it.each([
    [['event']],
    [['event', 'a', 'b', 'c']],
    [['event', '-bogus']],
    [['query']],
    [['query', 'a', 'b', 'c']],
    [['query', '-relay-factor=300', 'x']],
    [['query', '-relay-factor', 'x', 'y']],
    [['query', '-timeout=5', 'x']],
    [['query', '-tag=x', 'x']],
    [['join']],
    [['force-leave']],
    [['members', '-format']],
    [['members', '-detailed=maybe']],
    [['members', '-tag=foo']],
    [['members', '---x']],
    [['keys', '-list', '-use=x']],
  ])('%j fails with the same message', async (args) => {
    const [theirs, ours] = await Promise.all([serfCli(args), reeveCli(args)]);
    expectSameFailure(ours, theirs);
  });

  it("force-leave with two names adds a sentence to Serf's message", async () => {
    const args = ['force-leave', 'a', 'b'];
    const [theirs, ours] = await Promise.all([serfCli(args), reeveCli(args)]);
    const [message, added] = ours.stderr.split(' The command takes one name.');
    expect(added).toBe('\n');
    expectSameFailure({ ...ours, stderr: message }, theirs);
  });
});
