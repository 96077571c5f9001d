import { CodedError } from './errors.ts';

/** An error in a named block of the configuration, such as a handler. The name leads to the file that declares the block. */
export class BlockError extends CodedError {
  readonly block: string;

  constructor(code: string, block: string, message: string, options?: { readonly cause?: unknown }) {
    super(code, message, options);
    this.block = block;
  }
}
