/** The current size and the limit of a queue or table. */
export interface QueueUsage {
  readonly what: string;
  readonly size: number;
  readonly limit: number;
}
