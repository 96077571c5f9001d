import type { LeaseReply, LeaseRequest } from '../../src/features/duties/core/paxos-lease/messages.ts';
import { Voter, type VoterState } from '../../src/features/duties/core/paxos-lease/voter.ts';

/** A voter whose writes end during `ask`, unless `disk.isSlow` is set. They then end in `endWrite`. */
export function steppedVoter(state: VoterState | 'lost' = { votes: [], evictedEpoch: 0 }) {
  const disk = { writes: [] as VoterState[], isBroken: false, isSlow: false, isWriting: false };
  const replies: LeaseReply[] = [];
  const voter = new Voter({
    startedAt: 0,
    state: state === 'lost' ? undefined : state,
    save: () => {
      disk.isWriting = true;
    },
    reply: (_to, reply) => void replies.push(reply),
  });
  /** Ends the current write, and returns the replies that have waited for it. */
  const endWrite = (now: number): LeaseReply[] => {
    if (disk.isWriting) {
      disk.isWriting = false;
      if (!disk.isBroken) disk.writes.push(voter.durableState(now) as VoterState);
      voter.endSave(now, !disk.isBroken);
    }
    return replies.splice(0);
  };
  const ask = (now: number, from: string, request: LeaseRequest): LeaseReply | undefined => {
    voter.receive(now, from, request);
    return disk.isSlow ? replies.pop() : endWrite(now).pop();
  };
  return { voter, disk, ask, endWrite };
}
