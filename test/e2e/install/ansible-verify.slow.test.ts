import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { DutyRecord } from '../../../src/api/duties.ts';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';

const LIBRARY = join(import.meta.dirname, '../../../packaging/ansible/roles/reeve/library');

/** Runs both steps of the role's module in virtual time. */
const DRIVER = `
import json, sys, time
from unittest.mock import Mock
sys.modules["ansible.module_utils.basic"] = Mock()
import reeve_verify
reeve_verify.BASELINE, before, after, timeout = json.load(sys.stdin)
slept = []
time.sleep, time.monotonic = slept.append, lambda: sum(slept)

def run_command(argv):
    duty = timeline[min(sum(slept), len(timeline) - 1)]
    return 0, json.dumps({"duties": [duty]} if "duty" in argv else dict(checks=[], renderers=[], problems=[])), ""

def finish(msg="passed"):
    print("%d s: %s" % (sum(slept), msg))
    sys.exit()

module = Mock(params=dict(timeout=timeout, has_changed=True), run_command=run_command, fail_json=finish)
timeline = [before]
reeve_verify.record(module)
timeline = after
reeve_verify.compare(module)
finish()
`;

/** @param after the duty in each second after the change; the last entry stays */
function verify(before: DutyRecord, after: DutyRecord[], timeout = 9, baseline = join(folderOfTest(), 'b')) {
  const input = JSON.stringify([baseline, before, after, timeout]);
  return execFileSync('python3', ['-B', '-c', DRIVER], { cwd: LIBRARY, input, encoding: 'utf8' });
}

const FOREIGN: DutyRecord = { name: 'vip', owners: [{ node: 'a', epoch: 1 }], offered: [], acting: [] };
const VACANT: DutyRecord = { ...FOREIGN, here: { phase: 'free', epoch: 0, why: 'no votes' } };
const UNLEASED = { ...VACANT, acting: ['a'] };
const OWNED = { ...UNLEASED, lease: { in_effect: true, length_ms: 3_000, voters: [] } };
const FAILURE = "Since the role changed this host, duty 'vip' has no owner (no votes)";

describe("the Ansible role's verification", needs({ program: 'python3' }), () => {
  it.each([
    ['keeps its owner', OWNED, [OWNED], '3 s: passed'],
    ['has no lease', UNLEASED, [UNLEASED], '0 s: passed'],
    ['gets a lease', UNLEASED, [OWNED], '3 s: passed'],
    ['loses its owner when the lease ends', OWNED, [OWNED, OWNED, OWNED, VACANT], `10 s: ${FAILURE}`],
    ['fails over', OWNED, [OWNED, VACANT, VACANT, VACANT, OWNED], '4 s: passed'],
    ['had no owner', VACANT, [VACANT], '0 s: passed'],
    ['is no longer defined here', OWNED, [FOREIGN], '0 s: passed'],
  ])('judges a duty that %s', (_what, before, after, result) => {
    expect(verify(before, after).slice(0, result.length)).toBe(result);
  });

  it('waits one lease despite a shorter timeout, and fails again until the change is accepted', () => {
    const baseline = join(folderOfTest(), 'b');
    expect(verify(OWNED, [OWNED, OWNED, OWNED, VACANT], 1, baseline)).toContain(FAILURE);
    expect(verify(VACANT, [VACANT], 1, baseline)).toContain(FAILURE);
    for (const timeout of [0, 1]) expect(verify(VACANT, [VACANT], timeout, baseline)).toBe('0 s: passed\n');
  });

  it('accepts the baseline of 0.7.0', () => {
    const baseline = join(folderOfTest(), 'b');
    writeFileSync(baseline, '{"is_retry": false, "was_running": true, "failing": []}');
    expect(verify(OWNED, [OWNED], 9, baseline)).toContain('passed');
  });
});
