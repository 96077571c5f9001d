// A dry run without an agent: configuration and members come from files.

import { systemHost } from '../../../agent/config/host.ts';
import { loadConfig } from '../../../agent/config/load.ts';
import { flagsForPaths } from '../../../agent/config/read/flags.ts';
import type { PreviewRecord } from '../../../api/renderers.ts';
import type { SettingValues } from '../../../api/settings.ts';
import { CodedError } from '../../../base/errors.ts';
import type { Environment } from '../../../system/programs/run-program.ts';

export interface OfflineRequest {
  readonly name: string;
  /** Path of a file with the output of `members -format=json`. */
  readonly members: string;
  /** Path of a file with the output of `services -json`. Empty if no such file was given. */
  readonly services: string;
  readonly settings: SettingValues;
  /** Configuration files and directories. */
  readonly sources: readonly string[];
  /** The name of the node to render for. If empty, the configured node name is used. */
  readonly self: string;
  readonly env: Environment;
}

/** @throws CodedError if an input file is invalid */
export async function previewOffline(request: OfflineRequest): Promise<PreviewRecord> {
  const [{ prepareRenderer }, { preview }, { withSiblings }, listed, { inputEntries, select }] =
    await Promise.all([
      import('../../../features/render/prepare.ts'),
      import('../../../features/render/preview.ts'),
      import('../../../features/render/file/siblings.ts'),
      import('../../../features/render/template/listed-members.ts'),
      import('../../../view-policy/view.ts'),
    ]);
  const { config } = await loadConfig(flagsForPaths(request.sources), request.env, systemHost);
  const spec = config.renderers.find(({ name }) => name === request.name);
  if (spec === undefined) {
    const known = config.renderers.map(({ name }) => name).join(', ');
    const hint =
      known === ''
        ? 'no renderers are defined; pass the configuration with -config-file'
        : `available renderers: ${known}`;
    throw new CodedError('ERR_RENDERER_UNKNOWN', `the configuration has no renderer of this name: ${hint}`);
  }
  const prepared = await prepareRenderer(withSiblings(spec, config.renderers));
  const all = listed.readMembers(request.members);
  const selfName = request.self === '' ? config.nodeName : request.self;
  const self = all.find(({ name }) => name === selfName) ?? listed.placeholderMember(selfName);
  const { filter } = spec.policy;
  const services = filter.provides === undefined ? undefined : listed.readInstances(request.services, all);
  const view = select(all, filter, selfName, services);
  return {
    ...(await preview({
      ...prepared,
      self,
      members: inputEntries(view, prepared.template),
      settings: request.settings,
      leftOut: view.leftOut,
    })),
    holds: [],
  };
}
