import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { AGENT, spawnReeve } from '../../support/agents.ts';

const WORDS = [
  'sim',
  '-nodes',
  '15',
  '-loss',
  '5%',
  '-jitter',
  '5ms',
  '-kill',
  '2',
  '-partition',
  '30%:20s',
  '--json',
];

async function rehearse(): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [AGENT, ...WORDS]);
  return stdout;
}

describe('the installed reeve sim', () => {
  it('produces a byte-identical report in every process', async () => {
    const [first, second] = await Promise.all([rehearse(), rehearse()]);
    expect(JSON.parse(first)).toMatchObject({
      converged: true,
      trace_hash: expect.stringMatching(/^[0-9a-f]{16}$/),
    });
    expect(second).toBe(first);
  });

  it('stops on INT and prints a partial report', async () => {
    const child = spawnReeve(['sim', '-nodes', '60', '-duration', '20h', '-progress']);
    // The first line of progress says that it is under way.
    child.stderr?.once('data', () => child.kill('SIGINT'));
    const code = await new Promise((resolve) => child.once('close', resolve));
    expect(child.output()).toContain('interrupted');
    expect(child.output()).toContain('Trace ');
    expect(code).toBe(1);
  });
});
