import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import { renameFeature, watchHostName } from '../../../../src/agent/warnings/host-rename.ts';
import type { NodeHandle } from '../../../../src/runtime/node-handle.ts';
import { folderOfTest } from '../../../support/folder.ts';

const NO_JOIN = { node_name: '', start_join: [], retry_join: [], anchors: [], discover: '' };

function warning(hostName: string, values: Partial<AgentConfig['values']>, hasPeers = true): string {
  const at = (host: number) => ({
    name: `n${host}`,
    addr: Uint8Array.of(10, 0, 0, host),
    port: 7946,
    status: 'left',
  });
  const cluster = {
    localMember: () => at(2),
    members: () => [{ ...at(6), port: 7947 }, { ...at(7), status: 'failed' }, at(8), at(9)],
    willReturn: (name) => name === 'n8',
  } as NodeHandle;
  const onDisk = { values: { ...NO_JOIN, ...values } } as AgentConfig;
  const [problem] = renameFeature(
    { nodeName: 'web', cluster },
    { hasPeers },
    { onDisk },
    () => hostName,
  ).problems();
  return problem === undefined ? '' : `${problem.text}; ${problem.next}`;
}

it.each([
  {},
  { node_name: 'shop' },
  { retry_join: ['10.0.0.2', '10.0.0.2:7946'] },
  { retry_join: ['10.0.0.9'] },
])('warns that a renamed host with %j will be alone', (values) =>
  expect(warning('shop', values)).toMatch(/from web to shop.*'node_name' to web.*'retry_join'/),
);

it.each([
  { node_name: 'web' },
  { retry_join: ['10.0.0.2', '10.0.0.1'] },
  { start_join: ['10.0.0.2:7947'] },
  { retry_join: ['10.0.0.8'] },
  { retry_join: ['10.0.0.7'] },
  { retry_join: ['10.0.0.6'] },
  { anchors: ['db'] },
  { discover: 'prod' },
])('does not warn a renamed host with %j', (values) => expect(warning('shop', values)).toBe(''));

it('does not warn a host that has kept its name, or that has no peers', () => {
  expect(warning('web', {})).toBe('');
  expect(warning('shop', {}, false)).toBe('');
});

it("prefers /etc/hostname to the kernel's name only after the file has changed", () => {
  const file = join(folderOfTest(), 'hostname');
  writeFileSync(file, 'image\n');
  const next = watchHostName(() => 'web', file);
  expect(next()).toBe('web');
  writeFileSync(file, '# set by hand\n\nshop\n');
  expect(next()).toBe('shop');
  rmSync(file);
  expect(next()).toBe('web');
});
