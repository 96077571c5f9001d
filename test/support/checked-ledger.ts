import { MemberLedger } from '../../src/handlers/member-events/ledger/ledger.ts';

/** Importing this module makes every ledger in the process check its invariants after each step. */

const { take } = MemberLedger.prototype;
MemberLedger.prototype.take = function (now) {
  const output = take.call(this, now);
  this.assertInvariants();
  return output;
};
