import { writeFileSync } from 'node:fs';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { shellWord } from '../../../base/text.ts';
import { type Arguments, type CommandContext, defineCommand, EXIT, failure } from '../../command.ts';
import { FORMAT_FLAGS, type GivenFlag, outputFormat } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { palette } from '../../style.ts';
import { SimProgress } from './progress.ts';

/** Flags that add a fault to the scenario. Faults are added in command-line order. */
const FAULTS = {
  kill: {
    type: 'array',
    value: 'who[@at]',
    describe:
      'Kill agents, as SIGKILL does. Their hosts still refuse connections, so detection is faster than after a power loss.',
  },
  'power-loss': {
    type: 'array',
    value: 'who[@at]',
    describe: 'Cut the power of hosts. They stop answering, so only timeouts detect them.',
  },
  leave: { type: 'array', value: 'who[@at]', describe: 'Make nodes leave gracefully.' },
  join: { type: 'array', value: 'count[@at]', describe: 'Add new nodes.' },
  pause: { type: 'array', value: 'who:for[@at]', describe: 'Pause nodes for a duration, as SIGSTOP does.' },
  partition: {
    type: 'array',
    value: 'who:for[@at]',
    describe: 'Isolate a group of nodes for a duration. Nodes within the group can still reach each other.',
  },
} as const;

const FLAGS = {
  nodes: { type: 'string', value: 'count', describe: 'Number of nodes. Default: 100.' },
  profile: {
    type: 'string',
    value: 'lan|wan|local',
    offer: ['lan', 'wan', 'local'],
    describe: 'Protocol timing profile. Default: lan.',
  },
  seed: { type: 'string', value: 'number', describe: 'Random seed. Default: 1.' },
  loss: { type: 'string', value: 'share', describe: 'Share of datagrams that are lost, such as 5%.' },
  duplicate: { type: 'string', value: 'share', describe: 'Share of datagrams that arrive twice.' },
  corrupt: {
    type: 'string',
    value: 'share',
    describe: 'Share of datagrams that have a few bytes corrupted.',
  },
  latency: { type: 'string', value: 'time', describe: 'One-way network delay. Default: 1ms.' },
  jitter: { type: 'string', value: 'time', describe: 'Maximum random delay added to the latency.' },
  ...FAULTS,
  events: {
    type: 'string',
    value: 'count',
    describe:
      'Number of user events sent before the first fault. Default: 10, or 0 if the scenario defines its own events.',
  },
  encrypt: { type: 'boolean', describe: 'Encrypt gossip with a key derived from the seed.' },
  duration: {
    type: 'string',
    value: 'time',
    describe:
      'Stop after this much virtual time. Default: stop when all steps have run and the cluster has converged, and observe a cluster without faults for 3 minutes.',
  },
  scenario: {
    type: 'string',
    value: 'file',
    offer: 'files',
    describe: 'JSON scenario file; see docs/sim.md.',
  },
  'config-file': {
    type: 'array',
    value: 'file',
    offer: 'files',
    describe: 'Use the protocol settings from this agent configuration file or directory; may be repeated.',
  },
  report: {
    type: 'string',
    value: 'file.html',
    offer: 'files',
    describe:
      'Also write a report with plots to this file. If the name ends in .svg, write only the plots, as SVG.',
  },
  progress: { type: 'boolean', describe: 'Show progress on stderr even if stderr is not a terminal.' },
  ...FORMAT_FLAGS,
} as const;

export const command = defineCommand({
  command: 'sim',
  examples: [
    ['', 'Simulate 100 nodes and 10 user events'],
    ['-nodes 500 -loss 5% -kill 3 -partition 20%:60s', 'Combine several faults on 500 nodes'],
    ['-nodes 200 -power-loss 10%', 'See how soon dead hosts are detected'],
    ['-config-file /etc/reeve.json -kill 5%@30s', 'Test your own settings'],
    ['-scenario outage.json -report outage.html', 'Run a scenario and write plots'],
    ['-nodes 50 -kill 1 -seed 7 --json', 'Print the results as JSON'],
  ],
  describe: [
    'Simulates a cluster by running the real protocol code in one process, in virtual time. The simulation needs no agent, network or root access. After the cluster forms, faults are injected. The report shows how long detection, propagation and convergence took. The report also shows false failure detections and network traffic.',
    'The simulation is deterministic: the same command produces an identical report on every machine. Exits 0 if all members agree about who is alive when the simulation ends, and 1 otherwise.',
    'In the fault options, WHO is a number of nodes, a percentage such as 20%, or a node name such as n4. Each of them may be repeated. @AT sets the time of a fault. Without @AT, a fault starts once the cluster has had time to recover from the previous fault.',
  ].join('\n\n'),
  builder: FLAGS,
  flagsAnywhere: true,
  handler: async (input, context, given) => {
    const format = outputFormat(input);
    const { report, progress } = input;
    const { Simulation, resultsOf, resultsText, resultsPage, resultsPicture } = await import(
      '../../../sim/run/load.ts'
    );
    const simulation = new Simulation(await planOf(input, context, given));
    if (report !== '') writeReport(report, '');
    const isComplete = await simulate(simulation, progress, context);
    const results = resultsOf(simulation, isComplete);
    if (format === 'json') context.out.line(goJson(results as Json));
    else for (const line of resultsText(results, palette(context.screen.colours))) context.out.line(line);
    if (report !== '') {
      const draw = /\.svg$/i.test(report) ? resultsPicture : resultsPage;
      writeReport(report, draw(simulation, results, commandLine(given, context)));
    }
    return results.converged && isComplete ? EXIT.ok : EXIT.error;
  },
});

type Input = Arguments<typeof FLAGS>;

async function planOf(flags: Input, { env }: CommandContext, given: readonly GivenFlag[]) {
  const { makePlan, readScenario } = await import('../../../sim/run/load.ts');
  const files =
    flags.scenario !== '' || flags['config-file'].length > 0 ? await import('./input-files.ts') : undefined;
  try {
    const file =
      flags.scenario === '' ? {} : readScenario(files?.readJsonFile(flags.scenario), flags.scenario);
    const own =
      flags['config-file'].length === 0 ? undefined : await files?.ownConfig(flags['config-file'], env);
    const typed = Object.fromEntries(given.map(({ name, value }) => [name, value]));
    const faults = given.flatMap(({ name, value }) =>
      Object.hasOwn(FAULTS, name) ? [{ kind: name as keyof typeof FAULTS, text: value }] : [],
    );
    return makePlan({ typed, isEncrypted: flags.encrypt, faults }, file, own);
  } catch (error) {
    if (error instanceof CodedError && error.code === 'ERR_SCENARIO') {
      throw failure(`Cannot run the simulation: ${error.message}`, error);
    }
    throw error;
  }
}

/**
 * How long the simulation runs between checks for an interrupt. The interval is short, so that Ctrl-C takes
 * effect at once.
 */
const SLICE_MS = 40;

interface Running {
  readonly now: number;
  readonly expectedEnd: number;
  readonly phase: string;
  advance(): boolean;
}

/**
 * Runs the simulation and returns false if interrupted. The simulation's outcome does not depend on the host's speed.
 */
async function simulate(simulation: Running, isWanted: boolean, context: CommandContext): Promise<boolean> {
  const interrupted = context.interrupted();
  const progress = new SimProgress(isWanted, context);
  try {
    for (;;) {
      const until = performance.now() + SLICE_MS;
      while (performance.now() < until) if (!simulation.advance()) return true;
      progress.show(simulation);
      await new Promise((resolve) => setImmediate(resolve));
      if (interrupted.aborted || context.out.broken.aborted) return false;
    }
  } finally {
    progress.clear();
  }
}

/**
 * Writes the report file. This function is also called with empty text before the simulation starts, to detect an
 * unwritable file early.
 */
function writeReport(path: string, text: string): void {
  try {
    writeFileSync(path, text);
  } catch (error) {
    throw failure(`Cannot write the report: ${messageOf(error)}`, error);
  }
}

/** Rebuilds the command line, quoted for a shell. */
function commandLine(given: readonly GivenFlag[], { program }: CommandContext): string {
  const words = given
    .filter(({ name }) => name !== 'report' && name !== 'progress' && name !== 'format' && name !== 'json')
    .map(({ name, value }) =>
      FLAGS[name as keyof typeof FLAGS].type === 'boolean'
        ? `-${name}=${value}`
        : `-${name} ${shellWord(value)}`,
    );
  return [program, 'sim', ...words].join(' ');
}
