/**
 * `node scripts/demo/picture.ts`: runs the demo and renders its output as an animation in docs/demo.svg. The animation
 * needs no player: a mask reveals the lines one at a time, and then the text scrolls upwards as in a terminal.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { ROOT } from '../lib/project.ts';

const COLUMNS = 104;
const ROWS = 26;
const ROW = 19;
const CHAR = 8.43;
const MARGIN = 18;
const WIDTH = Math.ceil(COLUMNS * CHAR + 2 * MARGIN);
const HEIGHT = ROWS * ROW + 2 * MARGIN;
/** The longest pause between two lines of the animation. Longer waits are shortened, but leave enough time to read. */
const MAX_PAUSE_S = 1.6;
const MIN_PAUSE_S = 0.12;
const LAST_S = 8;
/** The demo's temporary folder, which is irrelevant to viewers. */
const FOLDER = /\/\S*reeve-demo-\w+\//g;

/** Classifies output lines by their format. */
const KINDS = [
  ['title', /^== /],
  ['command', /^ {3}\$ /],
  ['good', /^ {3}ok /],
  ['bad', /^ {3}FAIL /],
  ['added', /^ {10}\+/],
  ['removed', /^ {10}-/],
  ['quiet', /^ {2,}[\d.]+ s /],
] as const;

interface Line {
  readonly text: string;
  readonly at: number;
}

const escaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** Runs the demo and returns its output lines with their times in seconds. */
async function play(): Promise<Line[]> {
  const demo = spawn(process.execPath, [join(ROOT, 'scripts/demo.ts')], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise((resolve) => demo.once('close', resolve));
  const lines: Line[] = [];
  const began = performance.now();
  for await (const text of createInterface({ input: demo.stdout })) {
    process.stdout.write(`${text}\n`);
    lines.push({ text: text.replaceAll(FOLDER, ''), at: (performance.now() - began) / 1000 });
  }
  if ((await ended) !== 0) throw new Error('The demo failed, so there is nothing to show.');
  return lines;
}

function draw(lines: readonly Line[]): string {
  const shown = lines.slice(lines.findIndex(({ text }) => text.startsWith('== ')));
  let clock = 0;
  let before = shown[0]?.at ?? 0;
  const times = shown.map(({ at }) => {
    clock += Math.min(Math.max(at - before, MIN_PAUSE_S), MAX_PAUSE_S);
    before = at;
    return clock;
  });
  const whole = clock + LAST_S;
  const rolled = (count: number): string => `transform:translateY(${Math.min(0, ROWS - count) * ROW}px)`;
  const fallen = (count: number): string => `transform:translateY(${count * ROW}px)`;
  const frames = (place: (count: number) => string): string =>
    times.map((at, index) => `${((at / whole) * 100).toFixed(2)}%{${place(index + 1)}}`).join('');
  const rows = shown.map(({ text }, index) => {
    const kind = KINDS.find(([, pattern]) => pattern.test(text))?.[0];
    const cut = [...text].length > COLUMNS ? `${[...text].slice(0, COLUMNS - 1).join('')}…` : text;
    const attribute = kind === undefined ? '' : ` class="${kind}"`;
    return cut === '' ? '' : `<text y="${(index + 1) * ROW - 5}"${attribute}>${escaped(cut)}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" width="${WIDTH}" height="${HEIGHT}" role="img" aria-label="A cluster forms in a terminal; a hosts file and a load balancer follow while nodes are killed, leave and come back">
<style>
text{font:14px ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace;white-space:pre;fill:#d5dbe3}
.title{font-weight:700;fill:#fff}.command{fill:#7fd1e0}.good{fill:#8fd18a}.bad,.removed{fill:#f08d8d}.added{fill:#8fd18a}.quiet{fill:#8a94a3}
.roll,.curtain{animation:roll ${whole.toFixed(1)}s step-end infinite}
.curtain{fill:#141a22;animation-name:fall}
.roll{${rolled(shown.length)}}.curtain{${fallen(shown.length)}}
@keyframes roll{0%{${rolled(1)}}${frames(rolled)}}
@keyframes fall{0%{${fallen(1)}}${frames(fallen)}}
@media(prefers-reduced-motion:reduce){.roll,.curtain{animation:none}}
</style>
<rect width="100%" height="100%" rx="10" fill="#141a22"/>
<svg x="${MARGIN}" y="${MARGIN}" width="${WIDTH - 2 * MARGIN}" height="${ROWS * ROW}"><g class="roll">
${rows.filter(Boolean).join('\n')}
<rect class="curtain" width="100%" height="${shown.length * ROW}"/>
</g></svg>
</svg>
`;
}

writeFileSync(join(ROOT, 'docs/demo.svg'), draw(await play()));
