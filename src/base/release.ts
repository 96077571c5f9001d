/** This release, equal to package.json's; a constant, so that nobody reads a file for it and bundling cannot lose it. */
export const VERSION = '0.2.0';

/** What this program is called where agents of several kinds are listed. */
export const PROGRAM = 'reeve';

/** A release as three numbers; what may follow them in its name is left out. */
export type Release = readonly [major: number, minor: number, patch: number];

export const RELEASE: Release = releaseOf(VERSION);

function releaseOf(version: string): Release {
  const [major = 0, minor = 0, patch = 0] = version.split(/[.+-]/, 3).map(Number);
  return [major, minor, patch];
}
