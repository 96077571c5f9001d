import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { servingSite } from '../sim/agents/jobs/serving/site.ts';
import { AGENT } from '../support/agents.ts';
import { earlierProgram } from '../support/host/earlier-release.ts';
import { HAPROXY_BIN } from '../support/interop.ts';
import { RollingSite } from '../support/load-balancer/rolling-site.ts';
import { COMMITS } from '../support/releases.ts';
import { probesOfBalancer } from './serving-questions.ts';

/**
 * Measures what the balancers' probes cost. Run: npm run bench -- serving [time | probes | agents]. `time` compares a healthy deploy
 * with that of 3.0.0, which OLD_PROGRAM may name. `probes` counts them for a balancer alone.
 * `agents` counts them in a deploy to simulated agents, for the sizes in HOSTS. 200 hosts take many minutes.
 */

const MAX_TIME_RATIO = 1.2;
/** The probes per host may grow by this factor from the second largest size to the largest. */
const MAX_GROWTH = 1.2;
const WEBS = ['web1', 'web2', 'web3', 'web4'];
const SIZES = (process.env['HOSTS'] ?? '50,100').split(',').map(Number);

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

/** The guide's deploy, without the watch of the canary, whose fixed 30 s would hide a difference. */
async function deploySeconds(program: string, usesSocket: boolean): Promise<number> {
  if (HAPROXY_BIN === undefined) throw new Error('HAProxy is not installed');
  const options = { webs: WEBS, haproxy: HAPROXY_BIN, loopback: '127.113.35', rate: 20 };
  const rolling = await RollingSite.open({ ...options, program, usesSocket });
  try {
    const beganAt = performance.now();
    const { status, output } = await rolling.run('reeve job run -watch-time=1s deploy v42');
    if (status !== 0) throw new Error(output);
    return (performance.now() - beganAt) / 1_000;
  } finally {
    await rolling.close();
  }
}

async function compareTimes(): Promise<void> {
  using cleanup = new DisposableStack();
  const work = cleanup.adopt(mkdtempSync(join(tmpdir(), 'reeve-bench-')), (path) =>
    rmSync(path, { recursive: true }),
  );
  const old = process.env['OLD_PROGRAM'] ?? earlierProgram(COMMITS['3.0.0'], work);
  print('| HAProxy update | 3.0.0 (s) | This build (s) | Ratio |\n| --- | ---: | ---: | ---: |');
  for (const usesSocket of [false, true]) {
    const before = await deploySeconds(old, usesSocket);
    const now = await deploySeconds(AGENT, usesSocket);
    const cells = [
      usesSocket ? 'Socket' : 'Reload',
      before.toFixed(1),
      now.toFixed(1),
      (now / before).toFixed(2),
    ];
    print(`| ${cells.join(' | ')} |`);
    if (now / before > MAX_TIME_RATIO) process.exitCode = 1;
  }
}

async function countProbes(): Promise<void> {
  print('| Hosts | Probes for the turns of all hosts | Probes of `reeve health` |\n| ---: | ---: | ---: |');
  for (const size of [50, 100, 200, 400]) {
    const { deploy, health } = await probesOfBalancer(size);
    print(`| ${size} | ${deploy} | ${health} |`);
  }
}

async function countWithAgents(): Promise<void> {
  print(
    '| Hosts | Probes of a deploy | Per host | Probes of `reeve health` |\n| ---: | ---: | ---: | ---: |',
  );
  const perHost: number[] = [];
  for (const size of SIZES) {
    const {
      lb,
      proxies: [proxy],
      deploy,
      pass,
      finish,
    } = await servingSite(['haproxy'], size);
    const { state, reason } = await deploy('good', { batch: 10 });
    if (state !== 'succeeded') throw new Error(reason);
    const ofDeploy = proxy.probes;
    await pass(10_000);
    await finish(lb.agent?.features.drain.refreshProblems() ?? Promise.resolve());
    perHost.push(ofDeploy / size);
    print(`| ${[size, ofDeploy, (ofDeploy / size).toFixed(1), proxy.probes - ofDeploy].join(' | ')} |`);
  }
  const [second = 0, largest = 0] = perHost.slice(-2);
  if (largest > MAX_GROWTH * second) process.exitCode = 1;
}

const [part] = process.argv.slice(2);
const PARTS = { time: compareTimes, probes: countProbes, agents: countWithAgents };
for (const [name, measure] of Object.entries(PARTS)) if ((part ?? name) === name) await measure();
