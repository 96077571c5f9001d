import { seededRandom } from '../../../src/base/random.ts';
import {
  decodeLeaseReply,
  decodeLeaseRequest,
  encodeLeaseReply,
  encodeLeaseRequest,
  type LeaseRequest,
} from '../../../src/features/duties/core/paxos-lease/messages.ts';
import { Proposer } from '../../../src/features/duties/core/paxos-lease/proposer.ts';
import { steppedVoter } from '../../support/voter.ts';
import { hold, type Target } from '../target.ts';

const GRANTED: LeaseRequest = {
  type: 'propose',
  duty: 'vip',
  claim: 1,
  replaces: 0,
  sequence: 1,
  ballot: 1,
  epoch: 5,
  leaseMs: 2_000,
};

export const LEASE_TARGETS: readonly Target[] = [
  {
    name: 'lease-messages',
    seeds: () => [
      encodeLeaseRequest(GRANTED),
      encodeLeaseRequest({ ...GRANTED, type: 'release', replaces: 1 }),
      encodeLeaseReply({
        ...GRANTED,
        vote: 'accepted',
        highestEpoch: 5,
        holder: 'a',
        remainingMs: 9,
        isReserved: true,
      }),
    ],
    run: (input) => {
      const voter = steppedVoter();
      voter.ask(0, 'a', GRANTED);
      const request = decodeLeaseRequest(input);
      const answer = request && voter.ask(1, 'b', request);
      hold(
        answer === undefined || decodeLeaseReply(encodeLeaseReply(answer)) !== undefined,
        "a voter's reply is valid",
      );
      hold(
        voter.ask(2, 'c', { ...GRANTED, type: 'inquire' })?.holder === 'a',
        'no other member can end a lease',
      );

      const sent: LeaseRequest[] = [];
      const proposer = new Proposer({
        duty: 'vip',
        voters: ['a', 'b', 'c'],
        leaseMs: 2_000,
        random: seededRandom(1),
        send: (_to, one) => sent.push(one),
      });
      proposer.acquire(0, 0);
      const reply = decodeLeaseReply(input);
      if (reply !== undefined) proposer.receive(1, 'a', { ...reply, claim: sent[0]?.claim ?? 0 });
      hold(!proposer.holds(1), 'one voter of three cannot grant a lease');
    },
  },
];
