import { readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { startBalancer } from '../balancers.ts';
import { until } from '../until.ts';
import type { Application, Ports } from './application.ts';
import type { Backend } from './backends.ts';
import { type Listener, send } from './client.ts';

export const CHECK_INTERVAL_MS = 2_000;

/** Stands in for systemctl, so that the recipe keeps its default command. The master catches SIGUSR2 only while it is idle. */
export const SYSTEMCTL = `#!/bin/sh
[ "$1" = try-reload-or-restart ] || exit 1
read -r pid < "$REEVE_TARGET.pid"
workers() { cat /proc/$pid/task/$pid/children; }
before=$(workers)
kill -USR2 $pid || exit
while [ "$(workers)" = "$before" ] || grep -qs '^SigCgt:.*[0-7]..$' /proc/$pid/status; do sleep 0.1; done
`;

/** One HAProxy with the backend `app`, and its clients. */
export class Balancer {
  readonly file: string;
  readonly #backend: Backend;
  readonly #ports: Ports;
  readonly listener: Listener;
  #session: IncomingMessage | undefined;

  constructor(file: string, backend: Backend, ports: Ports, listener: Listener) {
    [this.file, this.#backend, this.#ports, this.listener] = [file, backend, ports, listener];
  }

  write(hosts: readonly Application[]): void {
    const { lines, options, hasSecondBackend } = this.#backend;
    const servers = hosts.map(
      ({ name, addresses }) => `server ${name} ${addresses[0]}:HTTP_PORT check ${options?.(name) ?? ''}`,
    );
    const config = [
      ...[
        'global',
        'maxconn 200',
        'nbthread 1',
        `stats socket ${this.file}.sock level admin expose-fd listeners`,
      ],
      ...['defaults', 'mode http', 'timeout connect 5s', 'timeout client 10m', 'timeout server 10m'],
      ...[
        'balance roundrobin',
        'retries 3',
        'option redispatch 1',
        `default-server inter ${CHECK_INTERVAL_MS}`,
      ],
      // By default, a check fails if a busy machine delays its answer for one interval.
      'timeout check 15s',
      ...['listen app', `bind ${this.listener.host}:${this.listener.port}`, ...lines],
      ...servers,
      ...(hasSecondBackend ? ['backend second', 'mode tcp', ...servers] : []),
      '',
    ].join('\n');
    writeFileSync(
      this.file,
      config.replaceAll('HTTP_PORT', `${this.#ports.http}`).replace('AGENT_PORT', `${this.#ports.agent}`),
    );
  }

  async start(): Promise<void> {
    writeFileSync(`${this.file}.pid`, `${startBalancer('haproxy', '-W', '-db', '-f', this.file)}\n`);
    await until(() => this.ask('show info'));
  }

  ask(command: string): Promise<string> {
    const socket = connect(`${this.file}.sock`);
    socket.write(`${command}\n`);
    return text(socket);
  }

  lists(host: string): boolean {
    const lines = readFileSync(this.file, 'utf8').split(`server ${host} `).length - 1;
    return lines >= (this.#backend.hasSecondBackend ? 2 : 1);
  }

  /** True if HAProxy would send requests to the host. */
  async uses(host: string): Promise<boolean> {
    return new RegExp(` ${host} \\S+ [12] 0 [1-9]`).test(await this.ask('show servers state app'));
  }

  async openSession(host: string): Promise<void> {
    await until(`a session to ${host} in ${this.file}`, async () => {
      this.#session?.destroy();
      this.#session = await send(this.listener, '/session');
      return this.#session.headers['by'] === host;
    });
  }

  get hasSession(): boolean {
    return this.#session?.destroyed === false;
  }
}
