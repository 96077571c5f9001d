import { writeFileSync } from 'node:fs';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { shellWord } from '../../../base/text.ts';
import { type Arguments, type CommandContext, defineCommand, EXIT, failure } from '../../command.ts';
import { FORMAT_FLAGS, type GivenFlag, outputFormat } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { palette } from '../../style.ts';
import { SimProgress } from './progress.ts';

/** Flags that put a fault into the plan, in the order they are typed. */
const FAULTS = {
  kill: {
    type: 'array',
    value: 'who[@at]',
    describe: 'Kill nodes: so many, a share such as 5%, or one by name. May be repeated, as every fault.',
  },
  leave: { type: 'array', value: 'who[@at]', describe: 'Let nodes leave in good order.' },
  join: { type: 'array', value: 'count[@at]', describe: 'Let new nodes join.' },
  pause: { type: 'array', value: 'who:for[@at]', describe: 'Stop processes for a while, as SIGSTOP does.' },
  partition: {
    type: 'array',
    value: 'who:for[@at]',
    describe: 'Cut nodes off from the rest for a while; among themselves they still talk.',
  },
} as const;

const FLAGS = {
  nodes: { type: 'string', value: 'count', describe: 'Nodes of the cluster. Default: 100.' },
  profile: {
    type: 'string',
    value: 'lan|wan|local',
    offer: ['lan', 'wan', 'local'],
    describe: 'Set of protocol timings. Default: lan.',
  },
  seed: { type: 'string', value: 'number', describe: 'Decides everything that chance decides. Default: 1.' },
  loss: { type: 'string', value: 'share', describe: 'Datagrams that vanish, such as 5%.' },
  duplicate: { type: 'string', value: 'share', describe: 'Datagrams that arrive twice.' },
  corrupt: { type: 'string', value: 'share', describe: 'Datagrams with a few bytes changed.' },
  latency: { type: 'string', value: 'time', describe: 'Delay one way. Default: 1ms.' },
  jitter: { type: 'string', value: 'time', describe: 'Up to so much more, at random.' },
  ...FAULTS,
  events: {
    type: 'string',
    value: 'count',
    describe:
      'User events sent before the first fault. Default: 10, or none where the scenario sends its own.',
  },
  encrypt: { type: 'boolean', describe: 'Encrypt gossip, with a key made from the seed.' },
  duration: {
    type: 'string',
    value: 'time',
    describe: 'Stop after so much virtual time. Default: when all agree after the last step.',
  },
  scenario: {
    type: 'string',
    value: 'file',
    offer: 'files',
    describe: 'A JSON file with more: see docs/sim.md.',
  },
  'config-file': {
    type: 'array',
    value: 'file',
    offer: 'files',
    describe:
      'Rehearse the protocol settings of this agent configuration, or of a directory of files; may be repeated.',
  },
  report: {
    type: 'string',
    value: 'file.html',
    offer: 'files',
    describe:
      'Also write a report with plots to this file; the plots alone, as SVG, where its name ends in .svg.',
  },
  progress: { type: 'boolean', describe: 'Tell on stderr how far it is, also where that is no terminal.' },
  ...FORMAT_FLAGS,
} as const;

/** `sim`: what a cluster of this configuration does under faults, without a network. */
export const command = defineCommand({
  command: 'sim',
  examples: [
    ['', '100 nodes with the defaults, and 10 user events'],
    ['-nodes 500 -loss 5% -kill 3 -partition 20%:60s', 'How 500 nodes take that'],
    ['-config-file /etc/reeve.json -kill 5%@30s', 'Your own settings under a fault'],
    ['-scenario outage.json -report outage.html', 'A scenario file, and plots'],
    ['-nodes 50 -kill 1 -seed 7 --json', 'The same for programs'],
  ],
  describe: [
    'Runs a whole cluster of the real protocol code in this process, in virtual time: no agent, no network, no root. The cluster forms, faults are done to it, and the report says how long members took to notice, to tell each other and to agree, what they called failed by mistake, and what they sent.',
    'The same command gives the same report, to the last byte, on every machine. Exits 0 when all members agree in the end, 1 when not.',
    'WHO is a number of nodes, a share such as 20%, or a node by name, such as n4. A fault without @AT waits until the cluster should have come to rest after the one before.',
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
    flags.scenario !== '' || flags['config-file'].length > 0 ? await import('./settings.ts') : undefined;
  try {
    const file =
      flags.scenario === '' ? {} : readScenario(files?.readJsonFile(flags.scenario), flags.scenario);
    const own =
      flags['config-file'].length === 0 ? undefined : await files?.ownSettings(flags['config-file'], env);
    const typed = Object.fromEntries(given.map(({ name, value }) => [name, value]));
    const faults = given.flatMap(({ name, value }) =>
      Object.hasOwn(FAULTS, name) ? [{ kind: name as keyof typeof FAULTS, text: value }] : [],
    );
    return makePlan({ typed, isEncrypted: flags.encrypt, faults }, file, own);
  } catch (error) {
    if (error instanceof CodedError && error.code === 'ERR_SCENARIO') {
      throw failure(`Cannot rehearse that: ${error.message}`, error);
    }
    throw error;
  }
}

/** How long the process computes before it looks for an interrupt. Too short for a person to notice. */
const SLICE_MS = 40;

interface Running {
  readonly now: number;
  readonly expectedEnd: number;
  readonly phase: string;
  advance(): boolean;
}

/** Runs to the end; false when it was interrupted. What happens does not depend on how fast the machine is. */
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

/** Writes the report; an unwritable file is found before hours of work. */
function writeReport(path: string, text: string): void {
  try {
    writeFileSync(path, text);
  } catch (error) {
    throw failure(`Cannot write the report: ${messageOf(error)}`, error);
  }
}

/** What was typed, as a shell would take it again. */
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
