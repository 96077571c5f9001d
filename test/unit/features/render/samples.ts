import { readFileSync, unwatchFile, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, onTestFinished, vi } from 'vitest';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { TargetWatch } from '../../../../src/features/render/file/watch.ts';
import type { RendererSpec } from '../../../../src/features/render/spec.ts';
import { compileTemplate } from '../../../../src/features/render/template/template.ts';
import { type RenderResult, render, type Transaction } from '../../../../src/features/render/transaction.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import * as bindMounts from '../../../../src/system/files/bind-mounts.ts';
import { DEFAULT_RETRY } from '../../../../src/view-policy/config.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { has } from '../../../support/machine.ts';
import { ALIVE_ONLY, DEFAULT_GUARDS, member } from '../../view-policy/samples.ts';

/** Creates a separate temporary directory for each test in the calling file. */
export function scratch(): { readonly path: (name: string) => string } {
  let directory = '';
  withoutScanLimit();
  beforeEach(() => {
    directory = folderOfTest();
  });
  return { path: (name) => join(directory, name) };
}

/** As root, a scan for mounts that times out on a busy machine would make the render write its file in place. */
export function withoutScanLimit(): void {
  beforeEach(() => {
    const { isMountSource } = bindMounts;
    if (vi.isMockFunction(isMountSource)) return;
    const spy = vi.spyOn(bindMounts, 'isMountSource');
    spy.mockImplementation((path) => isMountSource(path, '/proc', Number.POSITIVE_INFINITY));
    onTestFinished(() => spy.mockRestore());
  });
}

/**
 * Turns off the polling of target files for each test of a file. The poll runs in real time, so it would report a change
 * and trigger an extra render in any test that takes longer than a second.
 */
export function withoutPolling(): void {
  beforeEach(() => {
    const { start } = TargetWatch.prototype;
    const spy = vi.spyOn(TargetWatch.prototype, 'start');
    spy.mockImplementation(function (this: TargetWatch, watched, ...rest) {
      start.call(this, watched, ...rest);
      unwatchFile(watched.target);
    });
    onTestFinished(() => spy.mockRestore());
  });
}

export const HOSTS_TEMPLATE = '{% for m in members %}\n{{ m.addr }} {{ m.name }}\n{% endfor %}\n';

export function spec(target: string, more: Partial<RendererSpec> = {}): RendererSpec {
  return {
    name: 'hosts',
    template: '/nowhere/hosts.liquid',
    target,
    mode: 0o644,
    inPlace: false,
    block: undefined,
    unique: undefined,
    domain: undefined,
    fields: [],
    vars: new Map(),
    commands: { check: undefined, reload: undefined, verify: undefined },
    timeoutMs: 10_000,
    policy: {
      filter: ALIVE_ONLY,
      guards: DEFAULT_GUARDS,
      wait: { minMs: 0, maxMs: 0 },
      splayMs: 0,
      resyncMs: 0,
      retry: DEFAULT_RETRY,
    },
    fingerprint: '',
    ...more,
  };
}

/** A member whose address ends in `last`. */
export function host(name: string, last: number, tags: Record<string, string> = {}): MemberInfo {
  return member(name, 'alive', tags, [10, 0, 0, last]);
}

/** Builds a renderer's commands. Omitted commands are undefined. */
export function commands(
  given: Partial<Record<'check' | 'reload' | 'verify', readonly string[]>>,
): RendererSpec['commands'] {
  return { check: given.check, reload: given.reload, verify: given.verify };
}

/** Returns the argument list that runs `script` in a shell. Only tests write commands in this form. */
export function sh(script: string): readonly string[] {
  return ['/bin/sh', '-c', script];
}

export async function run(
  target: RendererSpec,
  members: readonly MemberInfo[],
  template = HOSTS_TEMPLATE,
  more: Partial<Transaction> = {},
): Promise<RenderResult> {
  return await render({
    clock: SYSTEM_CLOCK,
    spec: target,
    template: compileTemplate('test', template),
    self: host('me', 1),
    members,
    env: { PATH: process.env['PATH'] ?? '' },
    ...more,
  });
}

export const text = (path: string): string => readFileSync(path, 'latin1');
export const put = (path: string, content: string): void => writeFileSync(path, content, 'latin1');

/** Returns the outcome of a render, or its error code if the render failed. */
export function outcomeOf(result: RenderResult): string {
  return 'error' in result ? result.error.code : result.outcome;
}

/** The outcome of changing an existing file. Without `/proc`, the file is written in place to keep its attributes. */
export const REPLACED = has('/proc') ? 'replaced' : 'in-place';
