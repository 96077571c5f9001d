import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseState, stateJson } from '../../../../src/feature-api/guard-state.ts';
import { releaseFormerServers } from '../../../../src/setup/former-cluster/former-servers.ts';
import { GuardEvaluator } from '../../../../src/view-policy/guard-evaluator.ts';
import { select } from '../../../../src/view-policy/view.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { clusterFacts } from '../../../support/member.ts';
import { fakeContext } from '../../cli/fake-context.ts';
import { host, spec } from '../../features/render/samples.ts';

function keptBy(evaluator, members) {
  const { policy } = spec('');
  const options = { ...policy, guards: { ...policy.guards, maxRemoved: { count: 1 } }, self: 'lb' };
  evaluator.hasContent = true;
  const selection = select(members, options.filter, 'lb');
  return evaluator.decide({ now: 0, facts: clusterFacts(members), options, selection }).kept.length;
}

it("keeps the former cluster's servers only until the new cluster has one, and warns of that", async () => {
  const former = [1, 2, 3].map((n) => host(`prod${n}`, n));
  const evaluator = new GuardEvaluator();
  keptBy(evaluator, former);
  evaluator.applied(former, false);
  const folder = folderOfTest();
  const file = join(folder, 'guards/renderer-haproxy.json');
  mkdirSync(join(folder, 'guards'));
  writeFileSync(file, JSON.stringify(stateJson(evaluator.savedState(), 0)));
  const keptWith = (...members) =>
    keptBy(new GuardEvaluator(parseState(JSON.parse(readFileSync(file, 'utf8')), 0)), members);
  expect(keptWith(host('staging', 9))).toBe(3);

  const { context, outcome } = fakeContext();
  await releaseFormerServers(
    { config: { nodeName: 'lb', values: { state_dir: folder } }, launch: { workingDirectory: '/' } },
    context,
  );
  expect([keptWith(), keptWith(host('staging', 9))]).toEqual([3, 0]);
  expect(outcome().stderr).toContain("stay listed by renderer 'haproxy'");
});
