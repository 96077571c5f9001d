import { isRunning, type Session, type Site } from './site.ts';
import { Tally } from './verify.ts';

/** Warnings and errors in the logs of all agents, with whose agent they speak of in the place of names and addresses. */
export class Complaints {
  /** By text, then by whose log. */
  readonly texts = new Map<string, Tally>();
  /** Suspicions of agents that ran: who had them, of whom. */
  readonly suspicions = new Tally();

  line(by: Session, line: string, site: Site): void {
    const suspect = /Suspect (\S+) has failed/.exec(line)?.[1];
    if (suspect !== undefined) {
      const session = site.hosts.find(({ name }) => name === suspect)?.session;
      if (isRunning(session)) this.suspicions.add(by.host.maker.label, 'of', session.host.maker.label);
    }
    if (!/\[(WARN|ERR)\]|^panic|^\s+at |Error:/.test(line)) return;
    const text = plain(line, site);
    const tally = this.texts.get(text) ?? new Tally();
    tally.add(by.host.maker.label);
    this.texts.set(text, tally);
  }
}

function plain(line: string, site: Site): string {
  let text = line.replace(/^[\d/: .]+(?=\[)/, '');
  for (const { name, ip, maker } of [...site.hosts].reverse())
    text = text
      .replaceAll(name, `<${maker.label}>`)
      .replaceAll(new RegExp(`${ip}(:7946)?(?!\\d)`, 'g'), `<${maker.label}>`);
  return text
    .replace(/127\.0\.0\.1:\d+/g, '<client>')
    .replace(/>:\d+/g, '>:PORT')
    .replace(/\b[\da-f]{8,}\b/g, 'HEX')
    .replace(/(?<![\w.<])\d+(\.\d+)?/g, 'N');
}
