import type { Stats } from 'node:fs';
import { CodedError, messageOf } from '../../base/errors.ts';
import { readFile } from '../../system/files/files.ts';
import { writableByOthers } from '../../system/files/safe-path.ts';
import { verbatimText } from '../../system/files/utf8.ts';
import { runInSlices, yieldToEventLoop } from '../../system/time-slices.ts';
import type { RendererSpec } from './spec.ts';
import { refuseInvalidComparisons } from './template/encoding.ts';
import type { Template } from './template/template.ts';

const READ_BY_ALL = 0o004;

const { raw } = String;

/** `{{ member.name }}`. An unclosed output or tag extends to the end of the template. */
const OUTPUT = raw`\{\{.*?(?:\}\}|$)`;
/** `{% if member.healthy %}`, but not the inline comment `{% # note %}` */
const TAG = raw`\{%(?!-?\s*#).*?(?:%\}|$)`;
/** Matches the Liquid code in a template. */
const CODE = new RegExp(`${OUTPUT}|${TAG}`, 'gs');

/** Matches the maintenance tag, the `in_service` filter, and the `healthy` field of an instance. */
const READS_DIRECTLY = /\b(?:maint|in_service|healthy)\b/;
/** Matches code that reads all tags of a member at once, or that converts whole members to JSON. */
const READS_ALL_TAGS = /\btags\b(?![.[])|(?<![.\w])\w+\s*\|\s*json\b/;
/** The status of an instance can be `maintenance`, but the status of a member cannot. */
const READS_STATUS = /\bstatus\b/;

/** A renderer whose template was read and validated. */
export interface PreparedRenderer {
  readonly spec: RendererSpec;
  readonly template: Template;
  /** True if the template's output may change when a member enters maintenance mode. */
  readonly readsMaintenance?: boolean;
}

/**
 * Reads the template of a renderer.
 *
 * @throws CodedError `ERR_TEMPLATE` naming the renderer
 */
export async function prepareRenderer(spec: RendererSpec): Promise<PreparedRenderer> {
  // Loaded on first use, so that an agent without renderers starts faster.
  const { compileInSteps, MAX_TEMPLATE_LENGTH } = await import('./template/template.ts');
  // Yield, because a reload prepares all renderers at once and would otherwise block the event loop.
  await yieldToEventLoop();
  let text: string;
  try {
    // Another user's symlink could point to a file that only root may read, and the target may be world-readable.
    const found = readFile(spec.template, MAX_TEMPLATE_LENGTH);
    if (found === undefined) throw new Error('no such file or directory');
    refuseSecret(spec.template, found.stats);
    text = verbatimText(found.bytes);
    refuseInvalidComparisons(text);
  } catch (error) {
    throw new CodedError(
      'ERR_TEMPLATE',
      `Invalid renderer '${spec.name}': template ${spec.template}: ${messageOf(error)}`,
      { cause: error },
    );
  }
  try {
    const template = await runInSlices(compileInSteps(spec.template, text));
    const hasInstances = spec.policy.filter.provides !== undefined;
    return { spec, template, readsMaintenance: readsMaintenance(text, hasInstances) };
  } catch (error) {
    throw new CodedError('ERR_TEMPLATE', `Invalid renderer '${spec.name}': ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/**
 * If the agent runs as root, rejects a template that may be a private file. A template is rejected if the
 * file is not world-readable and another user could have substituted that file. Without this check, that user
 * could make the agent copy a private file into the rendered output.
 */
function refuseSecret(template: string, { mode }: Stats): void {
  if (process.getuid?.() !== 0 || (mode & READ_BY_ALL) !== 0) return;
  const found = writableByOthers(template);
  if (found === undefined) return;
  const why = `the template is not world-readable, and ${found.who} could have put the template there through '${found.path}'`;
  throw new CodedError(
    'ERR_FOREIGN_WRITER',
    `${why}; keep templates in a directory that only root can write to`,
  );
}

/**
 * True if a template's output may change when a member enters maintenance mode. If in doubt, returns true, because a
 * false positive only makes a drain wait for one more renderer.
 *
 * @param hasInstances true if the template receives service instances
 */
export function readsMaintenance(template: string, hasInstances: boolean): boolean {
  const patterns = [READS_DIRECTLY, READS_ALL_TAGS, ...(hasInstances ? [READS_STATUS] : [])];
  const code = (template.match(CODE) ?? []).join('\n');
  return patterns.some((pattern) => pattern.test(code));
}
