import { expect, it } from 'vitest';
import { inspectTargets } from '../../../../../src/features/jobs/coordinator/inspect-targets.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';

function inspect(nodes: readonly string[], rebootsAtOnce: boolean): ReturnType<typeof inspectTargets> {
  const send = async (): Promise<object> => ({
    lacksChecks: false,
    hasUndeclaredReboot: true,
    rebootsAtOnce,
  });
  const targets = nodes.map((node) => ({ node, drain: false, reboot: false, signed: false }));
  return inspectTargets({ clock: SYSTEM_CLOCK, send: send as never }, 'patch', targets);
}

it('refuses an undeclared immediate reboot of several targets', async () => {
  await expect(inspect(['web1', 'web2'], true)).rejects.toThrow(/Nothing was started.*"reboot": true/);
});

it.each([
  [['web1'], true],
  [['web1', 'web2'], false],
])('only warns about %j if the reboot is immediate: %s', async (nodes, rebootsAtOnce) => {
  expect((await inspect(nodes, rebootsAtOnce)).warnings).toEqual([
    expect.stringContaining('reboots the host'),
  ]);
});
