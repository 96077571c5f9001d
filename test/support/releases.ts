import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { folderOfTest } from './folder.ts';

/** The commit of each release, oldest first. Each has a frozen state directory in test/releases, and since 1.1.0 a program. */
export const COMMITS = {
  '0.1.0-first': '8a06eae',
  '0.1.0': '316f3049',
  '0.2.0': 'e3e6a95d',
  '0.3.0': 'af3b0a62',
  '0.4.0': '5403d9bd',
  '0.5.0': '6567635e',
  '0.6.0': 'a5a380d7',
  '0.7.0': 'fd83e406',
  '0.8.0': '839ac7f3',
  '0.9.0': '9d4c87dc',
  '0.10.0': '753285d3',
  '0.11.0': '0862bf21',
  '0.12.0': 'f8b4fb69',
  '0.13.0': 'be7fa6d5',
  '0.14.0': '0decb70d',
  '0.15.0': 'a14a9775',
  '1.0.0': '3126d5f6',
  '1.1.0': 'bc00093f',
  '2.0.0': '0d6cfdc2',
  '3.0.0': '9d18d6e57',
  '4.0.0': '4b9e43bc4',
};

/** The release from which hosts upgrade, and to which they roll back. */
export const PREVIOUS = { version: '3.0.0', commit: COMMITS['3.0.0'] };

export const RELEASES = Object.keys(COMMITS);

export function releasesSince(first: keyof typeof COMMITS): readonly string[] {
  return RELEASES.slice(RELEASES.indexOf(first));
}

export function frozenPath(release: string, name: string): string {
  return join(import.meta.dirname, '../releases', release, name);
}

/** Copies a release's state directory for the current test, and restores the private modes that git does not keep. */
export function frozenState(release: string, name = 'state'): string {
  const directory = join(folderOfTest(), 'state');
  cpSync(frozenPath(release, name), directory, { recursive: true });
  execFileSync('chmod', ['-R', 'go=', directory]);
  return directory;
}

/** Changes each frozen address 127.0.0.N to `prefix` followed by N, because every test has its own addresses. */
export function moveAddresses(state: string, prefix: string): void {
  for (const path of ['serf.snapshot', 'peers.json'].map((name) => join(state, name)).filter(existsSync))
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll('127.0.0.', prefix));
}

/** Returns the last record for each id in a JSON Lines file, sorted by id and without the format version. */
export function recordsIn<T extends { readonly id: number }>(path: string): T[] {
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n');
  const records = lines.map((line) => {
    const { version: _, ...record } = JSON.parse(line);
    return record as T;
  });
  return [...new Map(records.map((record) => [record.id, record])).values()].sort((a, b) => a.id - b.id);
}
