import { spawn, spawnSync } from 'node:child_process';

const MAX_COMMAND_MS = 120_000;

/** Nothing of the test's environment reaches the lab. */
export const ENVIRONMENT = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LANG: 'C.UTF-8',
};

export interface CommandOutput {
  readonly code: number | null;
  /** Standard output and standard error. */
  readonly text: string;
}

/** Runs bash scripts in one place, as one user. */
export class Shell {
  readonly #label: string;
  readonly #enter: () => readonly string[];

  /** `enter` returns the arguments of `nsenter` that precede the command. */
  constructor(label: string, enter: () => readonly string[]) {
    this.#label = label;
    this.#enter = enter;
  }

  run(script: string): CommandOutput {
    const options = { encoding: 'utf8', env: ENVIRONMENT, timeout: MAX_COMMAND_MS } as const;
    const { status, stdout, stderr } = spawnSync('nsenter', this.#arguments(script), options);
    return { code: status, text: stdout + stderr };
  }

  /** Returns the script's output. Throws at the first command that fails. */
  succeed(script: string): string {
    return this.#textOf(script, this.run(`set -e; ${script}`));
  }

  /** Like `succeed`, but the test continues while the script runs. */
  async succeedAsync(script: string): Promise<string> {
    const child = spawn('nsenter', this.#arguments(`set -e; ${script}`), {
      env: ENVIRONMENT,
      timeout: MAX_COMMAND_MS,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let text = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (part) => {
        text += part;
      });
    }
    const code = await new Promise<number | null>((resolve, reject) =>
      child.once('close', resolve).once('error', reject),
    );
    return this.#textOf(script, { code, text });
  }

  #arguments(script: string): string[] {
    return [...this.#enter(), 'bash', '--norc', '-c', `exec 2>&1; ${script}`];
  }

  #textOf(script: string, { code, text }: CommandOutput): string {
    if (code !== 0) throw new Error(`${this.#label}: exit code ${code} from: ${script}\n${text}`);
    return text;
  }
}
