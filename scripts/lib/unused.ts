/** Stubs for modules that dependencies import but reeve never uses: file loading in yargs, pushing in prom-client. */

/** Replaces `get-caller-file`, which yargs uses to find command modules next to the caller. */
// biome-ignore lint/style/noDefaultExport: the replaced module has a default export
export default function noCallerFile(): string {
  return '';
}

/** Replaces `node:module`, which is used to load settings from modules. */
export function createRequire(): undefined {
  return undefined;
}
