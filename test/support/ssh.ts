import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** Creates keys and agents with the real OpenSSH programs. */

/** An environment without the developer's own ssh-agent, in which OpenSSH never prompts on the terminal. */
export const SSH_ENV = { PATH: process.env['PATH'], SSH_ASKPASS: 'false', SSH_ASKPASS_REQUIRE: 'force' };

export interface SshKey {
  readonly path: string;
  /** The type and the base64 form of the public key, without a comment. */
  readonly publicKey: string;
}

export function createSshKey(folder: string, name: string, ...options: readonly string[]): SshKey {
  const path = join(folder, name);
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', path, ...options]);
  return { path, publicKey: readFileSync(`${path}.pub`, 'utf8').trim() };
}

/** Starts an ssh-agent for the current test, and returns the environment that selects it. */
export async function startSshAgent(folder: string, keys: readonly SshKey[]) {
  const env = { ...SSH_ENV, SSH_AUTH_SOCK: join(folder, 'ssh-agent.sock') };
  const agent = spawn('ssh-agent', ['-D', '-a', env.SSH_AUTH_SOCK], {
    env,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  onTestFinished(() => void agent.kill());
  // The agent prints its environment variables after it has started to listen.
  await once(agent.stdout, 'data');
  for (const { path } of keys) execFileSync('ssh-add', ['-q', path], { env });
  return env;
}
