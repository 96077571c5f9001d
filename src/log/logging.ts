import type { Millis } from '../base/machine.ts';
import { Ring } from '../base/ring.ts';
import { escapeForTerminal } from '../base/terminal-escape.ts';
import type { Trace, TraceLevel, TraceRecord } from '../base/trace.ts';
import type { BufferOptions } from '../events/subscription.ts';
import { journalLine } from './journal.ts';
import type { JsonLine } from './json-lines.ts';
import { LogRateLimiter, logLine, logTime, oneLine, QUOTING_LINE_CHARS } from './log-rate-limit.ts';
import { LogRing } from './log-ring.ts';
import type { LineWriter } from './output.ts';

/** Lines held until the banner is out; more than a start ever writes. */
const GATE_LINES = 4096;

/** The higher, the more severe. */
const SEVERITY = { TRACE: 0, DEBUG: 1, INFO: 2, WARN: 3, ERR: 4 } as const satisfies Readonly<
  Record<TraceLevel, number>
>;

export interface LogOptions {
  readonly level: TraceLevel;
  /** Lines are JSON, made by this; absent: Serf's text. */
  readonly json?: JsonLine | undefined;
  readonly out: LineWriter;
  /** The output is systemd's journal, which wants to know how severe each line is. */
  readonly journal?: boolean | undefined;
  /** The wall clock; lines show local time. */
  readonly now?: (() => Date) | undefined;
  /** A monotonic clock: a flood ends in time also when the wall clock is set back. */
  readonly clock?: (() => Millis) | undefined;
}

/** Where the lines of the log go besides the output: `source: text`, from the level shown on. */
export interface LogTap {
  write(level: TraceLevel, text: string): void;
}

/** What a line of the log is made of, and the line once somebody wanted it. */
interface Line {
  readonly at: Date;
  readonly level: TraceLevel;
  readonly source: string;
  readonly text: string;
  /** It may quote a peer, and is no single line yet. */
  readonly isQuote: boolean;
  written: string | undefined;
}

/**
 * The agent's log: Serf's lines or JSON on standard output, and the ring that monitors read. The level filters the
 * output only; the ring has every line (agent.md 11).
 */
export class AgentLog implements Trace {
  readonly #ring = new LogRing<Line>((line) => this.#lineOf(line));
  readonly #json: JsonLine | undefined;
  readonly #isJournal: boolean;
  readonly #gate: Gate;
  readonly #now: () => Date;
  readonly #clock: () => Millis;
  readonly #rateLimiter = new LogRateLimiter();
  #level: TraceLevel;
  #tap: LogTap | undefined;
  #second = Number.NaN;
  #time = '';

  constructor(options: LogOptions) {
    this.#json = options.json;
    this.#gate = new Gate(options.out, (lost) => this.#lostLine(lost));
    this.#now = options.now ?? (() => new Date());
    this.#clock = options.clock ?? (() => performance.now());
    this.#level = options.level;
    this.#isJournal = options.journal === true;
  }

  /** The least severe level shown from now on. */
  setLevel(level: TraceLevel): void {
    this.#level = level;
  }

  /** What the core or another part tells. It may quote a peer, so it is always one line, and a flood is cut short. */
  note(record: TraceRecord): void {
    const now = this.#clock();
    for (const { record: kind, count } of this.#rateLimiter.takeSuppressed(now)) {
      const like = oneLine(kind.text ?? kind.message);
      this.write(kind.level, kind.source, `${count} more lines like this one were not written: ${like}`);
    }
    if (this.#rateLimiter.admits(now, record)) this.#write(record, record.text ?? record.message, true);
  }

  /** A line of the agent's own, which may hold newlines: `text` follows `source: `. */
  write(level: TraceLevel, source: string, text: string): void {
    this.#write({ level, source, message: text }, text, false);
  }

  /** Sends all later lines to `tap` too; undefined ends that. */
  tapInto(tap: LogTap | undefined): void {
    this.#tap = tap;
  }

  /** Lets held lines and all later ones out. */
  open(): void {
    this.#gate.open();
  }

  /** The last lines, then live ones; without the four blanks of the output. */
  follow(options: BufferOptions<string>): AsyncIterable<string> {
    return this.#ring.follow(options);
  }

  #write(record: TraceRecord, original: string, isQuote: boolean): void {
    const { level, source, message, fields } = record;
    const isShown = SEVERITY[level] >= SEVERITY[this.#level];
    // A long text would be kept whole until somebody reads it.
    const isDue = isShown || original.length > QUOTING_LINE_CHARS;
    const text = isDue && isQuote ? oneLine(original) : original;
    const entry = { at: this.#now(), level, source, text, isQuote: isQuote && !isDue, written: undefined };
    this.#ring.push(entry);
    if (!isShown) return;
    const line = this.#lineOf(entry);
    this.#tap?.write(level, `${source}: ${escapeForTerminal(text)}`);
    if (this.#json !== undefined) {
      const details = { source, ...(text !== message && { text }), ...(fields && { fields }) };
      this.#gate.line(this.#json(level, details, message));
    } else {
      const shown = `    ${line}`;
      this.#gate.line(this.#isJournal ? journalLine(level, shown) : shown);
    }
  }

  #lostLine(lost: number): string {
    const text = `${lost} lines lost: this output took no more (a slow reader or a full disk)`;
    if (this.#json !== undefined) return this.#json('WARN', { source: 'agent' }, text);
    return `    ${logLine(this.#timeText(this.#now()), 'WARN', 'agent', text)}`;
  }

  #lineOf(line: Line): string {
    const { at, level, source, text, isQuote } = line;
    line.written ??= logLine(this.#timeText(at), level, source, isQuote ? oneLine(text) : text);
    return line.written;
  }

  /** Formatting a time costs more than the rest of a line, and most lines share their second. */
  #timeText(now: Date): string {
    const second = Math.floor(now.getTime() / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#time = logTime(now);
    }
    return this.#time;
  }
}

/** Holds lines until the banner is out, and tells of lines a stalled reader cost. */
class Gate {
  readonly #out: LineWriter;
  readonly #lostLine: (lost: number) => string;
  #held: Ring<string> | undefined = new Ring<string>(GATE_LINES);
  #lost = 0;

  constructor(out: LineWriter, lostLine: (lost: number) => string) {
    this.#out = out;
    this.#lostLine = lostLine;
  }

  line(text: string): void {
    if (this.#held !== undefined) {
      this.#held.push(text);
      return;
    }
    if (this.#lost > 0 && this.#out.line(this.#lostLine(this.#lost))) this.#lost = 0;
    if (!this.#out.line(text)) this.#lost += 1;
  }

  open(): void {
    const held = this.#held;
    this.#held = undefined;
    for (const line of held ?? []) this.line(line);
  }
}
