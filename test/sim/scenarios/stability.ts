import { FAULTS, type Told, told } from './unstable.ts';

/**
 * Runs the faults of the Rapid paper with Serf's rules and with reeve's, in virtual time.
 * Run: npm run bench -- stability [MEMBERS SEEDS]
 */

const [members = 100, seeds = 3] = process.argv.slice(2).map(Number);

process.stdout.write(
  `1 % of ${members} members, four minutes: reports of healthy members as failed; how often a faulty one fails, and returns\n` +
    "| the faulty ones | Serf's rules | ours |\n|---|---|---|\n",
);
for (const [what, fault] of FAULTS) {
  const cells = (['serf', 'ours'] as const).map((rules) => {
    const runs = Array.from({ length: seeds }, (_, i) => told(fault, members, i + 1, rules));
    const sum = (part: keyof Told): number => runs.reduce((all, run) => all + run[part], 0);
    return `${sum('healthy')}; ${(sum('fails') / seeds).toFixed(1)}, ${(sum('returns') / seeds).toFixed(1)}`;
  });
  process.stdout.write(`| ${what} | ${cells.join(' | ')} |\n`);
}
