import { MAX_JOB_OUTPUT_BYTES } from '../../../api/jobs.ts';
import { joinBytes, ownBuffer } from '../../../base/bytes.ts';
import type { ScriptOutput } from '../core/target/parts.ts';

/**
 * When output is truncated, this many bytes are kept from the start of the output. The rest of the size limit is used
 * for the end of the output, where errors usually are.
 */
const HEAD_BYTES = 64 << 10;
const CUT_MARKER = Buffer.from('\n[reeve: output was cut here]\n');

/** Collects the output of a job in at most twice `MAX_JOB_OUTPUT_BYTES` of memory. */
export class JobOutput {
  #buffer = Buffer.alloc(0);
  #length = 0;
  #total = 0;

  push(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += HEAD_BYTES) this.#append(bytes.subarray(at, at + HEAD_BYTES));
  }

  /** Counts bytes that were written but are no longer available. */
  skip(length: number): void {
    this.#total += length;
  }

  /** Returns a copy of the output. If the output exceeds the limit, a marker line replaces the middle of the output. */
  snapshot(): ScriptOutput {
    const kept = this.#buffer.subarray(0, this.#length);
    if (this.#total <= MAX_JOB_OUTPUT_BYTES) return { output: ownBuffer(kept), cutBytes: 0 };
    const head = kept.subarray(0, HEAD_BYTES);
    const tail = kept.subarray(HEAD_BYTES).subarray(-(MAX_JOB_OUTPUT_BYTES - HEAD_BYTES - CUT_MARKER.length));
    return {
      output: joinBytes([head, CUT_MARKER, tail]),
      cutBytes: this.#total - head.length - tail.length,
    };
  }

  #append(bytes: Uint8Array): void {
    if (this.#length + bytes.length > 2 * MAX_JOB_OUTPUT_BYTES) {
      this.#buffer.copyWithin(HEAD_BYTES, this.#length - MAX_JOB_OUTPUT_BYTES, this.#length);
      this.#length = HEAD_BYTES + MAX_JOB_OUTPUT_BYTES;
    }
    const needed = this.#length + bytes.length;
    if (needed > this.#buffer.length) {
      const grown = Buffer.alloc(Math.min(2 * needed, 2 * MAX_JOB_OUTPUT_BYTES));
      grown.set(this.#buffer);
      this.#buffer = grown;
    }
    this.#buffer.set(bytes, this.#length);
    this.#length = needed;
    this.#total += bytes.length;
  }
}
