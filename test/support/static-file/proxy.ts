import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { launch } from '../agents.ts';
import { nginxMain, startBalancer } from '../balancers.ts';
import { type Listener, servedBy } from './client.ts';
import type { Setup } from './setups.ts';

const ADMIN_PORT_OFFSET = 50;

interface Program {
  /** Completes a site's configuration. */
  main(proxy: SiteProxy, site: string): string;
  /** Returns the PID. */
  start(proxy: SiteProxy): number | undefined;
  /** A shell command. `$file` is the configuration, and `$pid` the process. */
  readonly reload: string;
}

const PROGRAMS: Record<Setup['program'], Program> = {
  caddy: {
    main: ({ listener }, site) =>
      `{\nadmin ${listener.host}:${listener.port + ADMIN_PORT_OFFSET}\n}\n${site}\n`,
    start: ({ file, folder }) =>
      launch(['caddy', 'run', '--adapter=caddyfile', `--config=${file}`], {
        stdio: 'ignore',
        env: { XDG_CONFIG_HOME: folder, XDG_DATA_HOME: folder },
      }).pid,
    reload: 'caddy reload --adapter=caddyfile --config="$file"',
  },
  nginx: {
    main: ({ folder }, site) => nginxMain(folder, site),
    start: ({ file }) => startBalancer('nginx', '-c', file, '-g', 'daemon off;'),
    reload: 'kill -HUP "$pid"',
  },
  haproxy: {
    main: (_, site) => `global\nmaxconn 200\nnbthread 1\ndefaults\nmode http\ntimeout check 15s\n${site}\n`,
    start: ({ file }) => startBalancer('haproxy', '-W', '-db', '-f', file),
    reload: 'REEVE_TARGET=$file systemctl try-reload-or-restart',
  },
};

/** One Caddy, nginx or HAProxy that the test observes only through its responses. */
export class SiteProxy {
  readonly folder: string;
  readonly file: string;
  /** A script that also succeeds before the start. */
  readonly reloadCommand: string;
  readonly listener: Listener;
  readonly #program: Program;

  constructor(folder: string, program: Setup['program'], listener: Listener) {
    [this.folder, this.#program, this.listener] = [folder, PROGRAMS[program], listener];
    [this.file, this.reloadCommand] = [join(folder, 'main.conf'), join(folder, 'reload')];
    mkdirSync(folder);
    writeFileSync(
      this.reloadCommand,
      `#!/bin/sh\nfile='${this.file}'\npid=$(cat "$file.pid") || exit 0\n${this.#program.reload}\n`,
      { mode: 0o755 },
    );
  }

  get address(): string {
    return `${this.listener.host}:${this.listener.port}`;
  }

  write(site: string): void {
    writeFileSync(this.file, this.#program.main(this, site));
  }

  start(): void {
    writeFileSync(`${this.file}.pid`, `${this.#program.start(this)}\n`);
  }

  /** Sends one request, so a caller must poll. */
  async reaches(host: string): Promise<boolean> {
    return (await servedBy(this.listener, '/')) === host;
  }
}
