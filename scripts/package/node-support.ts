/** The last day of security updates for each major version of Node.js. Add a row for each new major version. */
const END_OF_LIFE: Readonly<Record<number, string>> = {
  26: '2029-04-30',
};

const majorOf = (version: string): number => Number.parseInt(version.slice(1), 10);

/** Describes the Node.js that a release embeds, with a warning if that version gets no security updates. */
export function embeddedNodeText(
  { path, version, arch }: { readonly path: string; readonly version: string; readonly arch: string },
  now: Date,
): string {
  const embeds = `Embedding Node.js ${version} (${arch}) from ${path}`;
  const major = majorOf(version);
  const end = END_OF_LIFE[major];
  if (end === undefined) return `${embeds}; its end-of-life date is unknown\n`;
  if (now.toISOString().slice(0, 10) <= end) return `${embeds}, supported until ${end}\n`;
  return `${embeds}\nWarning: Node.js ${major} is no longer supported: it reached its end of life on ${end}, so these packages lack its security fixes. Pass a current LTS build from nodejs.org with --node=FILE.\n`;
}
