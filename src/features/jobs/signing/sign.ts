// Signs requests with OpenSSH's own programs, so that reeve never decodes a private key or reads a passphrase.

import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fchmodSync,
  mkdtempDisposableSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { JobRequest } from '../../../api/jobs.ts';
import { CodedError } from '../../../base/errors.ts';
import { codeOf, systemText } from '../../../system/errors.ts';
import { readText } from '../../../system/files/read-text.ts';
import { type Environment, exitOf, exitText } from '../../../system/programs/run-program.ts';
import { NAMESPACE, signedMessage } from './message.ts';
import { ED25519 } from './ssh-key.ts';
import { MAX_SIGNATURES, parseSignatures } from './sshsig.ts';

/**
 * The time limit for one run of an OpenSSH program. The limit includes the time that the operator needs to type a
 * passphrase.
 */
const MAX_PROGRAM_MS = 120_000;

/** The path under which an OpenSSH program finds the file descriptor that follows its standard streams. */
const PASSED_FILE = '/dev/fd/3';

const MAX_KEY_BYTES = 64 << 10;
/** How long to wait for a key from a pipe, as in `-key=<(command)`. */
const MAX_PIPE_WAIT_MS = 30_000;

const ARMOR = /(-----BEGIN OPENSSH PRIVATE KEY-----)([^-]*)(-----END OPENSSH PRIVATE KEY-----)/;

export interface SigningOptions {
  /** The path of a private key, or of a public key whose private key is in ssh-agent. */
  readonly key?: string | undefined;
  readonly env: Environment;
}

/**
 * Returns the armored signature of the request. Without `key`, every Ed25519 key in ssh-agent signs, and the signatures
 * are concatenated, because only the targets know which keys they accept.
 * @throws CodedError `ERR_JOB_SIGNING`
 */
export async function signRequest(request: JobRequest, { key, env }: SigningOptions): Promise<string> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'reeve-sign-'));
  const directory = temporary.path;
  // Pass the message as a file, because ssh-keygen reads a passphrase from stdin if there is no terminal.
  const message = join(directory, 'request');
  writeFileSync(message, signedMessage(request));
  if (key === undefined) return await signWithAgent(message, env);
  // Shells do not expand the tilde in `-key=~/.ssh/id_ed25519`.
  const path = key.replace(/^~(?=\/)/, () => env['HOME'] ?? homedir());
  return await signWithKey(message, path, env);
}

function cannotSign(reason: string): CodedError {
  return new CodedError('ERR_JOB_SIGNING', `Cannot sign the request: ${reason}`);
}

async function signWithKey(message: string, path: string, env: Environment): Promise<string> {
  if (!existsSync(path)) throw cannotSign(`the key file '${path}' does not exist or is not accessible.`);
  const { output, failure } = await signWithSavedKey(message, path, env);
  if (failure !== undefined) {
    // If ssh-keygen cannot parse a key, it looks for a `.pub` file and reports that this file is missing.
    const reason = /No such file|libcrypto/.test(failure)
      ? "the file is damaged or is not in OpenSSH's key format"
      : failure;
    const fix = /passphrase/.test(failure)
      ? "Enter the passphrase on a terminal, or add the key to ssh-agent with 'ssh-add'."
      : '-key must name a private key that only you can read, or a public key whose private key is in ssh-agent.';
    throw cannotSign(`ssh-keygen cannot use '${path}': ${reason}. ${fix}`);
  }
  const type = parseSignatures(output)[0]?.key.type;
  if (type === ED25519) return output;
  throw cannotSign(
    `'${path}' has the key type ${type}, and reeve supports only ${ED25519}. Create a key with 'ssh-keygen -t ed25519'.`,
  );
}

/** Signs with the key file. If OpenSSH cannot read the file as it was saved, signs with a tidy copy. */
async function signWithSavedKey(message: string, path: string, env: Environment): Promise<Outcome> {
  const direct = statSync(path).isFIFO() ? undefined : await signFile(message, path, env);
  if (direct !== undefined && direct.failure === undefined) return direct;
  let copy: number | undefined;
  try {
    copy = openTidyCopy(path, `${message}.key`);
  } catch (error) {
    throw cannotSign(`cannot read the key file '${path}': ${systemText(error)}.`);
  }
  if (copy === undefined) return direct as Outcome;
  try {
    const { output, failure } = await signFile(message, PASSED_FILE, env, [copy]);
    return failure === undefined
      ? { output }
      : { output, failure: failure.replaceAll(PASSED_FILE, () => path) };
  } finally {
    closeSync(copy);
  }
}

async function signWithAgent(message: string, env: Environment): Promise<string> {
  const publicKeyFile = `${message}.pub`;
  let signatures = '';
  let lastFailure: string | undefined;
  for (const publicKey of await agentKeys(env)) {
    writeFileSync(publicKeyFile, `${publicKey}\n`, { mode: 0o600 });
    // ssh-agent may refuse one key, for example if the operator declines the confirmation prompt for that key.
    const { output, failure } = await signFile(message, publicKeyFile, env);
    signatures += output;
    lastFailure = failure;
  }
  if (signatures !== '') return signatures;
  throw cannotSign(`ssh-agent did not sign: ${lastFailure}. Confirm the use of the key, or pass -key=FILE.`);
}

/** Returns the Ed25519 keys in ssh-agent, each as the line of a `.pub` file. */
async function agentKeys(env: Environment): Promise<string[]> {
  const fix = "Pass -key=FILE, or add an Ed25519 key to ssh-agent with 'ssh-add'.";
  if (!env['SSH_AUTH_SOCK']) throw cannotSign(`no key was given, and SSH_AUTH_SOCK is not set. ${fix}`);
  const { output, failure } = await runOpenSsh('ssh-add', ['-L'], env);
  if (failure !== undefined) throw cannotSign(`cannot list the keys in ssh-agent: ${failure}. ${fix}`);
  const keys = output.split('\n').filter((line) => line.startsWith(`${ED25519} `));
  if (keys.length === 0) throw cannotSign(`ssh-agent has no key of type ${ED25519}. ${fix}`);
  if (keys.length <= MAX_SIGNATURES) return keys;
  throw cannotSign(
    `ssh-agent has more than ${MAX_SIGNATURES} Ed25519 keys. Select one key with -key=PUBLIC_KEY_FILE.`,
  );
}

interface Outcome {
  readonly output: string;
  /** The program's error message, if the program failed. */
  readonly failure?: string;
}

/**
 * Signs the file `message` with `ssh-keygen`. The returned output is the armored signature, or an empty string after a
 * failure.
 */
async function signFile(
  message: string,
  key: string,
  env: Environment,
  files: readonly number[] = [],
): Promise<Outcome> {
  const signatureFile = `${message}.sig`;
  rmSync(signatureFile, { force: true });
  const args = ['-q', '-Y', 'sign', '-n', NAMESPACE, '-f', key, message];
  const { failure } = await runOpenSsh('ssh-keygen', args, env, files);
  return failure === undefined ? { output: readFileSync(signatureFile, 'utf8') } : { output: '', failure };
}

/** Unlike `runProgram`, leaves the program attached to the terminal, where the program may ask for a passphrase. */
async function runOpenSsh(
  program: string,
  args: readonly string[],
  env: Environment,
  files: readonly number[] = [],
): Promise<Outcome> {
  const terminal = openTerminal();
  const child = spawn(program, args, {
    env: { ...env },
    stdio: [terminal ?? 'ignore', 'pipe', 'pipe', ...files],
    timeout: MAX_PROGRAM_MS,
  });
  if (terminal !== undefined) closeSync(terminal);
  const [exit, output = '', errors = ''] = await Promise.all([
    exitOf(child, (error) => (codeOf(error) === 'ENOENT' ? 'not found' : error.message)),
    ...[child.stdout, child.stderr].map((stream) => (stream ? text(stream) : '')),
  ]);
  if (exit.type === 'error') {
    throw cannotSign(
      `cannot run ${program}: ${exit.message}. Install the OpenSSH client, version 8.2 or later.`,
    );
  }
  if (child.killed) throw cannotSign(`${program} did not finish within ${MAX_PROGRAM_MS / 1000} seconds.`);
  const status = exitText(exit);
  if (status === undefined) return { output };
  // OpenSSH frames its warning about file permissions with lines of at signs.
  const printed = (errors || output).replace(/^@.*$/gm, '').replace(/\s+/g, ' ').trim();
  return { output, failure: printed.replace(/\.$/, '') || status };
}

/** Opens the controlling terminal, if there is one. The command's own standard input belongs to the job. */
function openTerminal(): number | undefined {
  try {
    return openSync('/dev/tty', 'r');
  } catch {
    return undefined;
  }
}

/**
 * Copies a key in the form that OpenSSH reads: no byte order mark, no indentation, and LF after every line. The copy
 * is unlinked before it is written, so the key does not outlive the process.
 * @param scratch an unused path in a private directory
 * @returns a file descriptor that the caller must close, or undefined if the file already has that form
 */
function openTidyCopy(path: string, scratch: string): number | undefined {
  const stats = statSync(path);
  const tidy = tidied(readText(path, MAX_KEY_BYTES, MAX_PIPE_WAIT_MS));
  if (stats.isFile() && readFileSync(path, 'utf8') === tidy) return undefined;
  const copy = openSync(scratch, 'wx+', 0o600);
  rmSync(scratch);
  writeFileSync(copy, tidy);
  // OpenSSH refuses the user's own private key if other users can read it. The copy must not bypass that check.
  if (stats.isFile() && stats.uid === process.getuid?.()) fchmodSync(copy, stats.mode & 0o777);
  return copy;
}

function tidied(text: string): string {
  const [, begin, body, end] = ARMOR.exec(text) ?? [];
  if (body === undefined) return `${text.trim()}\n`;
  // A key that passed through a variable of a CI system may have spaces or `\n` in place of its line breaks.
  return [begin, ...(body.replace(/\s|\\[rn]/g, '').match(/.{1,70}/g) ?? []), end, ''].join('\n');
}
