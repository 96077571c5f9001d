import type { Steps } from '../../system/time-slices.ts';
import { type JsonNode, parseJsonSteps } from './json.ts';

/** How a configuration file is written. */
export interface Syntax {
  /** Throws JsonError for what is wrong. */
  readonly parse: (text: string) => Steps<JsonNode>;
  /** How an object looks, for whoever wrote something else. */
  readonly object: string;
}

/** JSON, in which comments may stand. */
export const JSON_SYNTAX: Syntax = { parse: parseJsonSteps, object: 'it starts with {' };

const YAML_OBJECT = "its lines are like 'bind: 10.0.0.5', with a blank after the colon";

/** Whether a file in a configuration directory is read, by its name. */
export function hasConfigExtension(name: string): boolean {
  return /\.(?:jsonc?|ya?ml)$/i.test(name);
}

/** Whether a file is YAML, by its name. */
export function isYaml(path: string): boolean {
  return /\.ya?ml$/i.test(path);
}

/** The syntax of a file, by its name: anything but YAML is JSON, as Serf has it. */
export async function syntaxOf(path: string): Promise<Syntax> {
  if (!isYaml(path)) return JSON_SYNTAX;
  const { parseYaml } = await import('./yaml.ts');
  return { parse: parseYaml, object: YAML_OBJECT };
}
