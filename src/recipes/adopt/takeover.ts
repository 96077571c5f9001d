import type { Section } from '../../features/render/adopted/section.ts';
import type { Match } from './match.ts';

/** The server lines that one `recipe add` takes over, and how reeve will write them. */
export interface Takeover {
  readonly text: string;
  readonly section: Section;
  /** Never includes lines that are adopted already. */
  readonly taken: readonly Match[];
  /** The lines from which reeve learns the options: `taken`, or a moved line if no host has an agent yet. */
  readonly models: readonly Match[];
  /** The variables of the adoption, if the command repeats one. */
  readonly known: ReadonlyMap<string, string> | undefined;
  /** The options that the operator has set. */
  readonly chosen: ReadonlyMap<string, string>;
  readonly force: boolean;
  /** The port of members that have none of their own. */
  readonly port: string;
  /** The options of every server. */
  readonly server: string;
}
