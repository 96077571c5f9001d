/** The last day of security updates for each major version of Node.js. Add a row for each new major version. */
const END_OF_LIFE: Readonly<Record<number, string>> = {
  20: '2026-04-30',
  21: '2024-06-01',
  22: '2027-04-30',
  23: '2025-06-01',
  24: '2028-04-30',
  25: '2026-06-01',
  26: '2029-04-30',
};

const majorOf = (version: string): number => Number.parseInt(version.slice(1), 10);

/** The builds from nodejs.org link libatomic since version 25, and minimal systems lack that library. */
export const needsLibatomic = (version: string): boolean => majorOf(version) >= 25;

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
