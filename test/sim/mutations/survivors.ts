/** The mutations that no simulation detects within the default number of seeds. */
export const SURVIVORS: readonly string[] = [
  'confirmations do not shorten a suspicion',
  'the same accuser confirms again and again',
  'who a peer calls dead in a state exchange is alive',
  'received user events are not passed on, nor kept',
  'old events of a state exchange come latest first',
  'a leave learned from a peer has the time of the join',
  'join intents are ignored',
  'queries are not told apart from repeated ones',
  'checksums are not compared',
  'lease: an extension is not stored',
  'lease: a resumed claim releases its partial grants',
  'a resumed job ignores the ledger',
  'a target that leaves during the drain of a job frees its slot',
];
