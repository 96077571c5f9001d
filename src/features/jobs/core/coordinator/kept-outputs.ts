/** The maximum total size of the short outputs that a coordinator keeps in memory. Other output is read from the target. */
const MAX_KEPT_OUTPUT_BYTES = 1 << 20;

/** The outputs that targets have sent along with their results, in base64. */
export class KeptOutputs {
  readonly #outputs = new Map<string, string>();
  #bytes = 0;

  keep(node: string, output: string): void {
    this.#bytes += output.length - (this.#outputs.get(node)?.length ?? 0);
    if (this.#bytes <= MAX_KEPT_OUTPUT_BYTES) this.#outputs.set(node, output);
  }

  get(node: string): string | undefined {
    return this.#outputs.get(node);
  }
}
