/** The mutations that no simulation detects within the default number of seeds. */
export const SURVIVORS: readonly string[] = [];
