import { expect, it } from 'vitest';
import { decodePing, encodeAck, MessageType } from '../../../../src/swim/messages/messages.ts';
import { loneSwim, NO_FAST_FAILURE, STILL } from '../../../support/machines/lone-swim.ts';

it('a ping outside of the probes is remembered until it is answered, or for ten seconds', () => {
  const node = loneSwim({ ...STILL, ...NO_FAST_FAILURE });
  const waiting = () => node.swim.loads().find(({ what }) => what === 'unanswered contacts')?.size;
  const answered: string[] = [];
  const ping = (name: string): number => {
    node.takeSent();
    node.swim.contact(node.now, { ip: '10.0.0.9', port: 7946 }, name, () => answered.push(name));
    const { message } = node.takeSent().find((sent) => sent.message[0] === MessageType.ping) ?? {};
    return decodePing((message ?? new Uint8Array()).subarray(1)).seqNo;
  };
  node.receive(encodeAck({ seqNo: ping('here'), payload: null }));
  expect([answered, waiting()]).toEqual([['here'], 0]);
  const seqNo = ping('gone');
  node.pass(9_000);
  expect(waiting()).toBe(1);
  node.pass(2_000);
  expect(waiting()).toBe(0);
  node.receive(encodeAck({ seqNo, payload: null }));
  expect(answered).toEqual(['here']);
});
