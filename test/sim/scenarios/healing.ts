import { healed } from './healed.ts';

/**
 * Counts the healthy members that their own side reports as failed when a one-minute partition heals, in
 * virtual time.
 * Run: npm run bench -- healing [MEMBERS CUT]
 */

const [members = 200, cut = 39] = process.argv.slice(2).map(Number);
const KINDS = [
  ['all treat claims as memberlist does', members],
  ['all are ours', 0],
  ['half are ours, and those who are cut off among them', Math.floor(members / 2)],
] as const;

process.stdout.write(`${cut} of ${members} members are cut off for a minute\n`);
for (const [who, plain] of KINDS) {
  const { wrong, wholeMs } = healed({ members, cut, forMs: 60_000, seed: 1, plain });
  const whole =
    wholeMs === undefined ? 'not whole after a minute' : `whole after ${(wholeMs / 1_000).toFixed(1)} s`;
  process.stdout.write(`${who}: ${wrong} reports of healthy members as failed; ${whole}\n`);
}
