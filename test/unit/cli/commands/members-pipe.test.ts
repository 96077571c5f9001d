import { expect, it } from 'vitest';
import { member, run } from '../fake-context.ts';

const tags = new Map(Object.entries({ note: '\u001b[2J', 'reeve.ephemeral': '1' }));
const client = { membersFiltered: async () => [member('web\u0007', { tags })] };

it("escapes control characters in a pipe, except under the name 'serf'", async () => {
  expect((await run(['members'], { client })).stdout).toMatch(
    /^web\\x07 .* note=\\x1b\[2J,reeve.ephemeral=1\n$/,
  );
  expect((await run(['members'], { client, program: 'serf' })).stdout).toContain('note=\u001b[2J');
});

it("shows reeve's own tags on a terminal only with -detailed", async () => {
  const world = { client, screen: { interactive: true } };
  expect((await run(['members'], world)).stdout).not.toContain('reeve.');
  expect((await run(['members', '-detailed'], world)).stdout).toContain('reeve.ephemeral');
});
