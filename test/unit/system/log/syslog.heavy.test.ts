import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Syslog } from '../../../../src/system/log/syslog.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
  // `close` kills the program after this time, and a stalled program would lose its lines.
  holdTimers(2_000);
});

const path = (name: string): string => join(directory, name);

/** A program that stands in for `logger`: writes its arguments and what it reads, then does `last`. */
function command(first: string, name = 'logger'): string {
  const file = path(name);
  writeFileSync(file, `#!/bin/sh\necho "$@" >> ${path('args')}\n${first}\nexec cat >> ${path('lines')}\n`);
  chmodSync(file, 0o755);
  return file;
}

const read = (name: string): string => (existsSync(path(name)) ? readFileSync(path(name), 'utf8') : '');

const start = (program: string, onTrouble: (text: string) => void = () => undefined, socket = true) => {
  if (socket) writeFileSync(path('socket'), '');
  return new Syslog({
    facility: 'local0',
    command: program,
    socket: path('socket'),
    onError: onTrouble,
    firstPauseMs: 10,
    stderrWaitMs: 200,
  });
};

describe('syslog', () => {
  it('gets every line through one program, with the priority of facility and level', async () => {
    const syslog = start(command(''));
    for (const level of ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR'] as const)
      syslog.write(level, `serf: ${level}`);
    syslog.write('INFO', 'agent: two\nlines');
    await syslog.close();
    expect(read('lines')).toBe(
      '<135>serf: TRACE\n<134>serf: DEBUG\n<133>serf: INFO\n<132>serf: WARN\n<131>serf: ERR\n<133>agent: two\\nlines\n',
    );
    expect(read('args')).toBe(
      `--tag serf[${process.pid}] --prio-prefix --socket-errors=on --size 8192 --socket ${path('socket')}\n`,
    );
  });

  it.each([
    [
      'command',
      'none',
      `there is no 'DIR/none' command: install the package that provides the command (bsdutils on Debian, util-linux elsewhere)`,
    ],
    ['socket', 'logger', 'there is no DIR/socket: start a syslog daemon'],
  ])(
    'shows the fix if there is no %s, buffers the lines, and sends them once it exists',
    async (missing, name, why) => {
      const told: string[] = [];
      const syslog = start(path(name), (text) => told.push(text), missing !== 'socket');
      syslog.write('INFO', 'agent: early');
      await vi.waitFor(() => expect(told).toHaveLength(1), 5_000);
      expect(told[0]).toBe(
        `syslog: 'logger' is not running (${why.replace('DIR', directory)}); up to 1024 lines are kept, next try in 0.01s`,
      );
      command('', name);
      writeFileSync(path('socket'), '');
      await vi.waitFor(() => expect(told[1]).toBe("syslog: 'logger' runs again"), 5_000);
      await syslog.close();
      expect(read('lines')).toBe('<133>agent: early\n');
    },
  );

  it('restarts a program that died, logs that once, and keeps the lines from the gap', async () => {
    const told: string[] = [];
    const often = path('often');
    // A program that outlives this wait counts as running.
    const startup = holdTimers(200);
    // It dies three times.
    const program = command(`echo >> ${often}; [ $(wc -l < ${often}) -gt 3 ] || { echo no >&2; exit 1; }`);
    const syslog: Syslog = start(program, (text) => {
      told.push(text);
      if (told.length === 1) syslog.write('INFO', 'agent: meanwhile');
    });
    await expect.poll(() => read('often')).toBe('\n'.repeat(4));
    await startup.expire();
    expect(told).toEqual([
      "syslog: 'logger' is not running (no); up to 1024 lines are kept, next try in 0.01s",
      "syslog: 'logger' runs again",
    ]);
    syslog.write('INFO', 'agent: later');
    await syslog.close();
    expect(read('lines')).toBe('<133>agent: meanwhile\n<133>agent: later\n');
  });

  it('reports lines that a running program could not send', async () => {
    const told: string[] = [];
    writeFileSync(path('socket'), '');
    const syslog = new Syslog({
      facility: 'local0',
      command: command('echo "send message failed: no" >&2; echo again >&2'),
      socket: path('socket'),
      onError: (text) => told.push(text),
      stderrWaitMs: 10,
    });
    await vi.waitFor(() => expect(told).not.toEqual([]), 5_000);
    await syslog.close();
    expect(told).toHaveLength(1);
    expect(told[0]).toMatch(
      /^syslog: 'logger' could not send a line \(send message failed: no.*\); such lines are lost$/,
    );
  });

  it('buffers a bounded number of lines for a program that does not read, and still shuts down', async () => {
    const syslog = start(command('sleep 0.2'));
    const line = `agent: ${'x'.repeat(1_000)}`;
    for (let i = 0; i < 3_000; i += 1) syslog.write('INFO', line);
    await syslog.close();
    const lines = read('lines').split('\n');
    expect(lines.length - 1).toBeLessThan(2_000);
    expect(read('lines')).not.toContain('undefined');
  });
});
