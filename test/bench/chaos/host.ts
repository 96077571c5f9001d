import type { ChildProcess } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ReplyOf, type RequestOf, RpcClient, type RpcOperationName } from '../../../src/index.ts';
import { spawnReeve } from '../../support/agents.ts';
import type { BadDisk } from '../../support/bad-disk.ts';
import { type Lan, signalAll } from '../../support/host/lan.ts';
import { until } from '../../support/until.ts';
import { ENV } from '../fleet.ts';
import { type Fact, HOSTS, VOTERS } from './log.ts';

export const SETTING_KEYS = ['k1', 'k2', 'k3', 'k4'];

/** The limit for an agent to start, to stop or to reply. */
const MAX_WAIT_MS = 90_000;

export interface HostOptions {
  /** The path of dist/bin/agent.js. */
  readonly agent: string;
  readonly leaseS: number;
  readonly candidates: readonly string[];
  readonly logFile: string;
  readonly net: Lan;
  record(host: string, fact: Fact): void;
}

/** The duty's script, and the jobs' script. A job fails in its first round on the host that its argument names. */
const script = (host: string, logFile: string): string => `#!/bin/sh
log() { read -r at _ </proc/uptime; echo "{\\"at\\":$at,\\"host\\":\\"${host}\\",$1}" >>'${logFile}'; }
case $SERF_EVENT in
  duty-acquired) log '"type":"acquired","epoch":'"\${REEVE_DUTY_EPOCH:-0}" ;;
  duty-lost) log '"type":"lost"' ;;
  *)
    log '"type":"script","run":"'"$REEVE_JOB_ID"'","round":'"$REEVE_JOB_ROUND"',"pid":'$$
    sleep 1
    ok=true; [ "$1 $REEVE_JOB_ROUND" != '${host} 1' ] || ok=false
    log '"type":"script-end","pid":'$$',"ok":'$ok
    $ok ;;
esac
`;

/** Renders a `View`, one key and value per line. */
const TEMPLATE = `${SETTING_KEYS.map((key) => `${key}={{ settings.${key} | default: "" }}`).join('\n')}
{% for i in instances %}
{{ i.node }}/{{ i.name }}={{ i.port }}
{% if i.name == "web" %}
{{ i.node }}={{ i.status }}
{% endif %}
{% endfor %}
`;

/** One agent with its files. */
export class Host {
  readonly name: string;
  readonly disk: BadDisk;
  readonly #folder: string;
  readonly #options: HostOptions;
  #process: ChildProcess | undefined;
  #isUp = false;

  constructor(name: string, folder: string, disk: BadDisk, options: HostOptions) {
    this.name = name;
    this.disk = disk;
    this.#folder = folder;
    this.#options = options;
    writeFileSync(this.#path('script'), script(name, options.logFile), { mode: 0o700 });
    writeFileSync(this.#path('view.liquid'), TEMPLATE);
    this.setCheck(true);
  }

  /** Whether the agent has started and has not been told to exit. */
  get isUp(): boolean {
    return this.#isUp;
  }

  /** Writes the configuration, in which the service `web` has this port. */
  configure(port: number): void {
    const { leaseS, candidates } = this.#options;
    const command = [this.#path('script')];
    const duty = { command, lease: `${leaseS}s`, voters: VOTERS };
    const config = {
      rpc_socket: this.#path('rpc.sock'),
      duties: candidates.includes(this.name) ? { vip: duty } : {},
      jobs: {
        plain: { command, timeout: '60s', signers: 'none' },
        draining: { command, timeout: '60s', drain: true, drain_wait: '100ms', signers: 'none' },
      },
      checks: { up: { command: ['test', '-e', this.#path('up')], interval: '2s', passes: 1 } },
      services: { web: { port, checks: ['up'] } },
      renderers: {
        view: {
          template: this.#path('view.liquid'),
          target: this.#path('view'),
          members: { provides: '*', service: 'any' },
          // The file must show this agent's view, also in a minority.
          guards: { require_quorum: '0%' },
          wait: { min: '200ms', max: '1s' },
        },
      },
    };
    writeFileSync(this.#path('agent.tmp'), JSON.stringify(config), { mode: 0o600 });
    renameSync(this.#path('agent.tmp'), this.#path('agent.json'));
  }

  setCheck(passes: boolean): void {
    if (passes) writeFileSync(this.#path('up'), '');
    else rmSync(this.#path('up'));
  }

  /** The content of the rendered file. */
  rendered(): string {
    return existsSync(this.#path('view')) ? readFileSync(this.#path('view'), 'utf8') : '';
  }

  async start(): Promise<void> {
    const { agent, net } = this.#options;
    const within = [...net.enter(this.name), ...this.disk.within];
    const words = [
      ...['run', `-node=${this.name}`, `-bind=${net.address(this.name)}`],
      `-config-file=${this.#path('agent.json')}`,
      `-state-dir=${this.disk.path}`,
      ...HOSTS.filter((name) => name !== this.name).map((name) => `-retry-join=${net.address(name)}`),
      '-retry-interval=1s',
    ];
    const output = openSync(this.#path('agent.log'), 'a');
    const child = spawnReeve(words, {
      program: agent,
      within,
      env: ENV,
      stdio: ['ignore', output, output],
      detached: true,
    });
    closeSync(output);
    this.#process = child;
    child.once('exit', (code, signal) => {
      if (this.#isUp) this.#report(`exited with ${signal ?? code}`);
      this.#process = undefined;
      this.#isUp = false;
    });
    const isOver = async () => this.#process !== child || (await this.call('maint', {})) !== undefined;
    const isInTime = await until(isOver, { limitMs: MAX_WAIT_MS, pollMs: 200 }).catch(() => false);
    this.#isUp = isInTime && this.#process === child;
    if (!this.#isUp) this.#report('did not start');
  }

  /** Signals the agent. After `reeve restart` a supervisor forwards the signal, except for those sent to the whole group. */
  signal(signal: NodeJS.Signals): void {
    const pid = this.#process?.pid;
    if (pid !== undefined)
      signalAll([['SIGKILL', 'SIGSTOP', 'SIGCONT'].includes(signal) ? -pid : pid], signal);
  }

  /** Ends the agent. Its scripts keep running after SIGKILL, as they would after a crash. */
  async end(signal: NodeJS.Signals): Promise<void> {
    this.#isUp = false;
    this.signal(signal);
    if (await until(() => this.#process === undefined, MAX_WAIT_MS).catch(() => false)) return;
    this.#report(`did not exit after ${signal}`);
    this.signal('SIGKILL');
  }

  /** Returns undefined if the call fails, which is normal during faults. The error is kept in calls.log. */
  async call<N extends RpcOperationName>(name: N, request: RequestOf<N>): Promise<ReplyOf<N> | undefined> {
    let client: RpcClient | undefined;
    try {
      const address = { path: this.#path('rpc.sock') };
      client = await RpcClient.connect({ address, timeoutMs: MAX_WAIT_MS, longTimeoutMs: MAX_WAIT_MS });
      return await client.call(name, ...([request] as never));
    } catch (error) {
      writeFileSync(this.#path('calls.log'), `${new Date().toISOString()} ${name}: ${error}\n`, {
        flag: 'a',
      });
      return undefined;
    } finally {
      await client?.close();
    }
  }

  async setMaintenance(on: boolean): Promise<boolean> {
    return (await this.call('maint-set', { on, reason: '', by: 'chaos', forMs: 0 })) !== undefined;
  }

  #report(text: string): void {
    this.#options.record(this.name, { type: 'broken', text });
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }
}
