import { unwatchFile, watchFile } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { diff } from 'node:util';
import { textOf } from '../lib/text-of.ts';

const POLL_MS = 200;
const WATCH_MS = 100;

const COLOURS = { bold: 1, dim: 2, red: 31, green: 32, cyan: 36 };

/** Returns a line diff: removed lines start with `-`, and added lines with `+`. */
function difference(before: string, after: string): string[] {
  const signs = new Map([
    [-1, '+'],
    [1, '-'],
  ]);
  return diff(before.split('\n'), after.split('\n')).flatMap(([operation, line]) =>
    signs.has(operation) ? [`${signs.get(operation)} ${line}`] : [],
  );
}

/** Prints the demo: sections, commands, file changes, and expectations with their durations. */
export class Show {
  #began = performance.now();
  #sectionBegan = this.#began;
  #coloured = process.stdout.isTTY === true && process.env['NO_COLOR'] === undefined;
  readonly #watched: string[] = [];
  /** Every expectation so far: its title, whether it was met, and after how many seconds. */
  readonly results: { readonly title: string; readonly met: boolean; readonly seconds: number }[] = [];

  paint(colour: keyof typeof COLOURS, text: string): string {
    return this.#coloured ? `\u001b[${COLOURS[colour]}m${text}\u001b[0m` : text;
  }

  seconds(): number {
    return (performance.now() - this.#began) / 1000;
  }

  line(text = ''): void {
    process.stdout.write(`${text}\n`);
  }

  section(title: string): void {
    this.#sectionBegan = performance.now();
    this.line();
    this.line(this.paint('bold', `== ${title}`));
  }

  command(text: string): void {
    this.line(this.paint('cyan', `   $ ${text}`));
  }

  output(text: string): void {
    for (const line of text.trimEnd().split('\n')) this.line(`     ${line}`);
  }

  /** Prints every later change to a file. */
  follow(path: string, name: string): void {
    let shown = textOf(path);
    watchFile(path, { interval: WATCH_MS }, () => {
      const text = textOf(path);
      if (text === shown) return;
      this.line(this.paint('dim', `   ${this.seconds().toFixed(1).padStart(5)} s  ${name} changes`));
      for (const change of difference(shown, text)) {
        this.line(`          ${this.paint(change.startsWith('+') ? 'green' : 'red', change)}`);
      }
      shown = text;
    });
    this.#watched.push(path);
  }

  /** Waits up to `limitS` seconds for `holds` to be true, and prints the time since the section began. */
  async expect(title: string, limitS: number, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = performance.now() + limitS * 1000;
    let met = await holds();
    while (!met && performance.now() < deadline) {
      await pause(POLL_MS);
      met = await holds();
    }
    const seconds = (performance.now() - this.#sectionBegan) / 1000;
    // Let a file change be printed before the expectation that depends on the change.
    await pause(2 * WATCH_MS);
    this.results.push({ title, met, seconds });
    const mark = met ? this.paint('green', 'ok  ') : this.paint('red', 'FAIL');
    this.line(
      `   ${mark} ${title} ${this.paint('dim', met ? `(${seconds.toFixed(1)} s)` : `(not within ${limitS} s)`)}`,
    );
  }

  close(): void {
    for (const path of this.#watched) unwatchFile(path);
  }
}
