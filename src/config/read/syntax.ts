import type { Steps } from '../../system/time-slices.ts';
import { type JsonNode, parseJsonSteps } from './json.ts';

/** A configuration file format. */
export interface Syntax {
  /** Throws JsonError on a syntax error. */
  readonly parse: (text: string) => Steps<JsonNode>;
  /** Describes an object in this format, for the error about a top-level value of another type. */
  readonly object: string;
}

/** JSON with comments. */
export const JSON_SYNTAX: Syntax = { parse: parseJsonSteps, object: 'it starts with {' };

const YAML_OBJECT = "its lines are like 'bind: 10.0.0.5', with a space after the colon";

/** Whether a file in a configuration directory is read, by its name. */
export function hasConfigExtension(name: string): boolean {
  return /\.(?:jsonc?|ya?ml)$/i.test(name);
}

/** Whether a file is YAML, by its name. */
export function isYaml(path: string): boolean {
  return /\.ya?ml$/i.test(path);
}

/** Selects the format by file name. Anything that is not YAML is JSON, as in Serf. */
export async function syntaxOf(path: string): Promise<Syntax> {
  if (!isYaml(path)) return JSON_SYNTAX;
  const { parseYaml } = await import('./yaml.ts');
  return { parse: parseYaml, object: YAML_OBJECT };
}
