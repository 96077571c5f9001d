import type { DirectMessages } from '../../base/direct.ts';
import { RAW, type Topics } from '../../system/platform/topics.ts';

/** Returns datagrams by topic, for the state machines of duties, which encode and validate their own messages. */
export function rawMessages(topics: Pick<Topics, 'datagrams'>): Pick<DirectMessages, 'send' | 'onMessage'> {
  return {
    send: (member, topic, payload) => topics.datagrams(topic, RAW).send(member, payload),
    onMessage: (topic, listener) => topics.datagrams(topic, RAW).listen(listener),
  };
}
