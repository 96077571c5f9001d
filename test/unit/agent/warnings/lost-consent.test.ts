import { expect, it, vi } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { lostConsentFeature } from '../../../../src/agent/warnings/lost-consent.ts';
import { hasPlainFile } from '../../../../src/system/systemd/installed-unit.ts';

vi.mock('../../../../src/system/systemd/installed-unit.ts');

function afterDeletion({ config = {}, env = {}, isSerf = false }) {
  const loaded = { bind: { ip: '10.0.0.1' }, values: { keyring_file: '' }, ...config } as AgentConfig;
  vi.mocked(hasPlainFile).mockReturnValue(true);
  const feature = lostConsentFeature({ config: () => loaded, env }, isSerf);
  vi.mocked(hasPlainFile).mockReturnValue(false);
  return feature;
}

it('warns that the next start would fail, until the file is back', () => {
  const feature = afterDeletion({});
  expect(feature.problems()).toMatchObject([{ text: expect.stringContaining('next start would fail') }]);
  vi.mocked(hasPlainFile).mockReturnValue(true);
  expect(feature.problems()).toEqual([]);
});

it.each([
  { config: { encryptKey: Buffer.alloc(32) } },
  { config: { isPackaged: true } },
  { config: { bind: { ip: '127.0.0.1' } } },
  { env: { REEVE_PLAIN: '1' } },
  { isSerf: true },
])('does not warn if the agent starts without the file (case %#)', (agent) => {
  expect(afterDeletion(agent).problems()).toEqual([]);
});
