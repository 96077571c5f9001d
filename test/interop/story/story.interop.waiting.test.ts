import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { stopAll } from '../../support/agents.ts';
import { describeWithSerf } from '../../support/interop.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { play } from './play.ts';
import { drawSteps, type Step } from './steps.ts';
import type { Run } from './trace.ts';

/** `REEVE_STORY_SEEDS=20` runs more stories, five at a time. */
const SEEDS = Array.from({ length: Number(process.env['REEVE_STORY_SEEDS'] ?? 1) }, (_, at) => at + 1);

/** The intended differences. `row` starts a row in the migration guide, and `remove` applies to the trace of one `side`. */
const DIFFERENCES: { row: string; side: 'serf' | 'reeve'; remove(runs: Run[]): Run[] }[] = [
  {
    row: 'A handler that a reload adds receives only later events',
    side: 'reeve',
    remove: (runs) =>
      runs.filter(
        ({ entry, variables }) =>
          entry === 'all' || !(variables.REEVE_EVENT_CATCH_UP && variables.SERF_EVENT === 'member-join'),
      ),
  },
  {
    row: "A member's last `member-update` is repeated with each later member event",
    side: 'serf',
    remove(runs) {
      // Each change of tags is unique. A line is new only until the query that ends its step.
      const [known, current] = [new Set<string>(), [] as string[]];
      return runs.flatMap((run) => {
        if (run.variables.SERF_QUERY_NAME === 'settle') for (const line of current.splice(0)) known.add(line);
        if (run.variables.SERF_EVENT !== 'member-update') return run;
        const lines = run.input.split(/(?<=\n)/).filter((line) => !known.has(line));
        current.push(...lines);
        return lines.length > 0 ? { ...run, input: lines.join('') } : [];
      });
    },
  },
];

const folders: string[] = [];

/** Runs the steps under Serf and under reeve, and returns both results without the intended differences. */
function compare(steps: readonly Step[], options = {}) {
  return Promise.all(
    (['serf', 'reeve'] as const).map(async (kind) => {
      const folder = mkdtempSync(join(tmpdir(), 'story-'));
      const network = `127.192.${folders.push(folder)}`;
      const { runs, responses } = await play(steps, { kind, network, folder, ...options });
      const differences = DIFFERENCES.filter(({ side }) => side === kind);
      return { runs: differences.reduce((rest, { remove }) => remove(rest), runs), responses };
    }),
  );
}

describeWithSerf('several event_handlers entries', () => {
  afterAll(async () => {
    await stopAll();
    for (const folder of folders) removeFolder(folder);
  });

  it.concurrent.for(SEEDS)(
    'experience story %i as they do under Serf',
    { timeout: 300_000 },
    async (seed) => {
      const steps = drawSteps(seed);
      const [serf, reeve] = await compare(steps);
      expect(serf.runs.length).toBeGreaterThan(2 * steps.length);
      expect(
        reeve,
        steps.map((step) => `${step.type} ${step.name ?? step.entries ?? ''}`).join('; '),
      ).toEqual(serf);
    },
  );

  it.concurrent('overlap without serial_event_handlers, unlike under Serf', async () => {
    const results = await compare([], { isSerial: false, runSeconds: 3 });
    expect(results.map(({ runs }) => runs.some(({ overlaps }) => overlaps.length > 0))).toEqual([
      false,
      true,
    ]);
  });

  it('differ only in ways that the migration guide lists', () => {
    const guide = readFileSync(join(import.meta.dirname, '../../../docs/coming-from-serf.md'), 'utf8');
    expect(DIFFERENCES.filter(({ row }) => !guide.includes(`\n| ${row} |`))).toEqual([]);
  });
});
