// Previews and protects the target file before `recipe add` hands it to the agent.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { warn } from '../../../base/message.ts';
import { unifiedDiff } from '../../../features/render/diff.ts';
import { compose } from '../../../features/render/file/compose.ts';
import { readTarget, withTarget } from '../../../features/render/file/target.ts';
import type { RendererSpec } from '../../../features/render/spec.ts';
import { placeholderMember } from '../../../features/render/template/listed-members.ts';
import { compileTemplate } from '../../../features/render/template/template.ts';
import { type InstallPlan, install } from '../../../recipes/install.ts';
import { lostLines } from '../../../recipes/lost-lines.ts';
import { digest, type Installed } from '../../../recipes/record.ts';
import { templateText } from '../../../recipes/run-fixture.ts';
import { inputEntries, select } from '../../../view-policy/view.ts';
import type { CommandContext } from '../../command.ts';
import { type ClusterState, clusterOf } from './cluster.ts';
import { LOADER } from './loader.ts';

const MAX_QUOTED_LINES = 3;
const MAX_QUOTED_LENGTH = 80;
const GENERATED_HEADER = /^# (?:Kept|Managed) by reeve\b/;

export interface TargetRequest {
  readonly plan: InstallPlan;
  readonly known: Installed | undefined;
  readonly flags: { readonly force: boolean; readonly 'dry-run': boolean };
  /** The target's content with the markers of an adoption, which is not written yet. */
  readonly adopted?: Buffer | undefined;
}

export interface TargetChange {
  /** The expected change, in the format of `diff -u`. */
  readonly diff: string;
  /** Why the diff is incomplete or missing. */
  readonly caveat?: string | undefined;
  /** The path of the copy that was saved. */
  readonly copy?: string | undefined;
}

/**
 * Computes the target's diff and, except in a dry run, saves a copy of a file that the recipe has not managed before.
 *
 * @throws CodedError `ERR_RECIPE_TARGET` if the recipe would delete other configuration, `ERR_RECIPE_WRITE`
 */
export async function protectTarget(request: TargetRequest, context: CommandContext): Promise<TargetChange> {
  const { plan, known, flags, adopted } = request;
  if (plan.recipe.renderer === undefined) return { diff: '' };
  const spec = LOADER.renderer(plan.fragment, plan.name);
  let present: Buffer | undefined;
  try {
    if (existsSync(spec.target)) present = (await withTarget(spec.target, undefined, readTarget))?.bytes;
  } catch (error) {
    warn(context, `cannot read ${messageOf(error)}. The file was neither compared nor copied.`);
    return { diff: '' };
  }
  const cluster = await clusterOf(plan.directory, context);
  const found = cluster && select(cluster.members, spec.policy.filter, cluster.self.name, cluster.services);
  // A recipe with a duty selects the members that run the recipe, so its first host has no match.
  if (
    found?.members.length === 0 &&
    found.leftOut.length === 0 &&
    !('recipe_duties' in plan.recipe.additions)
  )
    warn(
      context,
      `no live member matches the filter of ${plan.name} yet, so it has no member to list.`,
      `If you expected a match, compare ${spec.policy.filter.provides === undefined ? "the filter with 'reeve members'" : "-set provides with 'reeve services'"}.`,
    );
  const { text, caveat } = predict(plan, spec, adopted ?? present, cluster);
  const diff = text === undefined ? '' : unifiedDiff(spec.target, present?.toString(), text);
  if (present === undefined || present.length === 0) return { diff, caveat };
  const isManaged = known?.target === plan.target && !losesBlock(plan, spec);
  if (!isManaged && !flags.force && spec.block === undefined && !isGenerated(plan, present)) {
    const lost = lostLines(present.toString(), text ?? '', cluster?.members ?? []);
    if (lost.length > 0) {
      const problem = lossText(plan, lost);
      if (!flags['dry-run']) throw new CodedError('ERR_RECIPE_TARGET', `nothing was written: ${problem}`);
      warn(context, `${problem}.`);
    }
  }
  const isFirstChange = !isManaged || adopted?.equals(present) === false;
  return {
    diff,
    caveat,
    copy: isFirstChange && !flags['dry-run'] ? await saveCopy(plan, present) : undefined,
  };
}

export function changeLines({ diff, caveat, copy }: TargetChange): readonly string[] {
  const saved = copy && `The old file is saved as ${copy}.`;
  return [diff, caveat, saved].flatMap((text) => (text ? ['', text] : []));
}

/** What the agent would make of a target with the content `present`. Returns undefined if the template fails. */
export async function nextText(
  plan: InstallPlan,
  present: Buffer | undefined,
  context: CommandContext,
): Promise<string | undefined> {
  const spec = LOADER.renderer(plan.fragment, plan.name);
  return predict(plan, spec, present, await clusterOf(plan.directory, context)).text;
}

function predict(
  { recipe }: InstallPlan,
  spec: RendererSpec,
  present: Buffer | undefined,
  cluster: ClusterState | undefined,
): { readonly text?: string; readonly caveat?: string } {
  const {
    self,
    members: all,
    services,
    settings,
  }: ClusterState = cluster ?? { self: placeholderMember('self'), members: [] };
  try {
    const template = compileTemplate(spec.template, templateText(recipe));
    const members = inputEntries(select(all, spec.policy.filter, self.name, services), template);
    const text = compose({
      spec,
      template,
      self,
      members,
      settings,
      present,
      emptyApproved: true,
    }).bytes.toString();
    return cluster === undefined
      ? { text, caveat: 'No agent answered, so this preview lists no members.' }
      : { text };
  } catch (error) {
    return { caveat: `Cannot preview ${spec.target}: ${messageOf(error)}` };
  }
}

/** True if the installed renderer manages only a block, but the new renderer would write the whole file. */
function losesBlock({ files, fragmentPath }: InstallPlan, { block }: RendererSpec): boolean {
  const installed = files.find(({ path }) => path === fragmentPath)?.present;
  return block === undefined && /"block"\s*:/.test(installed?.toString() ?? '');
}

/** Recognises the file of a removed recipe by its header, or by a default path that is named after reeve. */
function isGenerated({ recipe, target }: InstallPlan, present: Buffer): boolean {
  const isOwnPath = target === recipe.options.get('target')?.default && target.includes('reeve');
  return isOwnPath || GENERATED_HEADER.test(present.toString());
}

function lossText({ recipe, target }: InstallPlan, lost: readonly string[]): string {
  const quoted = lost
    .slice(0, MAX_QUOTED_LINES)
    .map((line) => `'${line.trim().slice(0, MAX_QUOTED_LENGTH)}'`);
  const adopt =
    recipe.name === 'nginx'
      ? 'If an upstream in this file should list every selected member, preview its adoption with -set upstream=NAME -dry-run. '
      : '';
  return `the recipe replaces all of ${target}, which would delete configuration such as ${quoted.join(', ')}. ${adopt}${adopt === '' ? 'Choose' : 'Otherwise choose'} a new file with -target, or use -force to replace this file and keep a copy`;
}

/**
 * The copy is not stored beside the target, where a wildcard include could load it. The hash in its name protects earlier
 * copies, and its mode protects passwords.
 */
async function saveCopy({ directory, name }: InstallPlan, bytes: Buffer): Promise<string> {
  const path = join(directory, `${name}.original-${digest(bytes).slice(0, 8)}`);
  await install({ files: [{ path, what: 'copy', bytes, mode: 0o600, standing: 'new', present: undefined }] });
  return path;
}
