import { expect, it } from 'vitest';
import { readConfig } from '../../../../src/agent/config/read/decode.ts';
import { mergeLayers } from '../../../../src/agent/config/read/merge.ts';
import { savedJoinIp } from '../../../../src/agent/config/saved-join.ts';
import { CONFIG_TABLE } from '../../../../src/agent/config/table/table.ts';

it.each([
  [{ 'cluster.json': ['10.0.0.1'] }, '10.0.0.1'],
  [{ 'cluster.json': ['10.0.0.1:8000'] }, '10.0.0.1'],
  [{ 'cluster.json': ['[FD00:0::1]:7946'] }, 'fd00::1'],
  [{ 'cluster.json': ['10.0.0.1', '10.0.0.2'] }, undefined],
  [{ 'cluster.json': ['seed.example.org'] }, undefined],
  [{ 'cluster.json': ['file:/10.0.0.1'] }, undefined],
  [{ 'cluster.json': ['exec:cat /srv/10.0.0.1'] }, undefined],
  [{ 'cluster.json': [] }, undefined],
  [{ 'my-cluster.json': ['10.0.0.1'] }, undefined],
  [{ 'cluster.json': ['10.0.0.1'], 'site.json': ['10.0.0.2'] }, undefined],
  [{}, undefined],
])('with retry_join in %j, the saved address is %s', (files, expected) => {
  const layers = Object.entries(files).map(
    ([name, retry_join]) =>
      readConfig(CONFIG_TABLE, `/etc/reeve/${name}`, JSON.stringify({ retry_join })).layer,
  );
  expect(savedJoinIp(mergeLayers(CONFIG_TABLE, layers))).toBe(expected);
});
