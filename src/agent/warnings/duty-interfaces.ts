import { readFileSync } from 'node:fs';
import type { HealthProblem } from '../../api/health.ts';
import { tryOr } from '../../base/try-or.ts';
import type { DutySpec } from '../../features/duties/config.ts';
import { placementOf } from '../../features/duties/virtual-ips.ts';

/** Reports a virtual IP whose interface does not exist. A standby runs no script, so only a failover would show it. */
export function interfaceProblems({ rule, program, verify }: DutySpec): HealthProblem[] {
  const [, , name, ...more] = program?.command ?? [];
  const isRecipe = placementOf(program) !== '' && placementOf(program) === placementOf(verify?.program);
  if (!isRecipe || name === undefined || more.length > 0) return [];
  // Unlike sysfs, this file follows the network namespace of the process.
  const lines = tryOr(() => readFileSync('/proc/self/net/dev', 'utf8').split('\n'), undefined);
  if (lines === undefined || lines.some((line) => line.trimStart().startsWith(`${name}:`))) return [];
  const text = `this host has no interface ${name}, so it cannot hold the address of duty '${rule.name}'`;
  const next = "add the recipe again with -set interface=NAME; 'ip -brief link' lists the names";
  return [{ what: 'duty-interface', severity: 'warning', text, next }];
}
