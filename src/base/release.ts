/**
 * reeve's version, which must equal the version in package.json. The version is duplicated here so that no
 * file has to be read at run time, even in a bundle.
 */
export const VERSION = '4.0.0';

/** The program name. It identifies reeve agents in lists that also contain other agents, such as Serf agents. */
export const PROGRAM = 'reeve';

/** A version number without any suffix. */
export type Release = readonly [major: number, minor: number, patch: number];

export const RELEASE: Release = releaseOf(VERSION);

function releaseOf(version: string): Release {
  const [major = 0, minor = 0, patch = 0] = version.split(/[.+-]/, 3).map(Number);
  return [major, minor, patch];
}
