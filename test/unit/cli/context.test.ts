import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { bytesOfText } from '../../../src/base/bytes.ts';
import { rawArgs } from '../../../src/cli/context.ts';
import { needs } from '../../support/machine.ts';

describe('command-line arguments', () => {
  const shell = (script: string): Buffer => execFileSync('/bin/sh', ['-c', script]);

  it('keep every byte, including invalid UTF-8', needs('/proc'), () => {
    // The script prints its arguments from process.argv, and then from /proc/self/cmdline.
    const print =
      "process.stdout.write(JSON.stringify(process.argv.slice(1)) + String.fromCharCode(10)); process.stdout.write(require('fs').readFileSync('/proc/self/cmdline'))";
    const out = shell(
      `exec '${process.execPath}' -e "${print}" event "" "$(printf 'caf\\351')" "$(printf 'a\\nb')"`,
    );
    const end = out.indexOf(10);
    const words = rawArgs(JSON.parse(out.toString('utf8', 0, end)), () => out.subarray(end + 1));
    expect(words.map((word) => Buffer.from(bytesOfText(word)).toString('latin1'))).toEqual([
      'event',
      '',
      'caf\xe9',
      'a\nb',
    ]);
  });

  it('fall back to process.argv if the kernel does not provide them', () => {
    const fail = (): never => {
      throw new Error('no such file');
    };
    expect(rawArgs(['event', 'caf\ufffd'], fail)).toEqual(['event', 'caf\ufffd']);
  });
});
