import type { Millis } from '../../base/machine.ts';
import type { NamedRows } from '../../base/named-rows.ts';
import type { MemberFacts, SwimMember, SwimStatus } from '../delegate.ts';

/**
 * A mutable member record, valid until the member is removed from the table. Other layers get the read-only
 * `SwimMember`.
 */
export interface SwimMemberRow extends SwimMember {
  readonly row: number;
  facts: MemberFacts;
  incarnation: number;
}

/** The live statuses come first. */
export const STATUSES = ['alive', 'suspect', 'dead', 'left'] as const satisfies readonly SwimStatus[];
export const LAST_LIVE_STATUS = 1;

/** One array per member field, indexed by row. The arrays are replaced as the table grows. */
export interface Columns {
  readonly rows: NamedRows<MemberFacts>;
  incarnation: Uint32Array;
  /** Each member's status, as an index into `STATUSES`. */
  status: Uint8Array;
  since: Float64Array;
  readonly factsChanged: (name: string) => void;
}

/** An accessor for one row, created on demand so that a large table needs no object per member. */
export class Row implements SwimMemberRow {
  readonly row: number;
  readonly #columns: Columns;
  #facts: MemberFacts;

  constructor(columns: Columns, row: number) {
    this.row = row;
    this.#columns = columns;
    this.#facts = columns.rows.at(row) as MemberFacts;
  }

  get facts(): MemberFacts {
    return this.#facts;
  }

  set facts(facts: MemberFacts) {
    this.#facts = facts;
    this.#columns.rows.replace(this.row, facts);
    this.#columns.factsChanged(facts.name);
  }

  get incarnation(): number {
    return this.#columns.incarnation[this.row] as number;
  }

  set incarnation(incarnation: number) {
    this.#columns.incarnation[this.row] = incarnation;
  }

  get status(): SwimStatus {
    return STATUSES[this.#columns.status[this.row] as number] as SwimStatus;
  }

  get since(): Millis {
    return this.#columns.since[this.row] as Millis;
  }
}
