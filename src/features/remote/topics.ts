import { TARGET_ANSWER } from '../../api/remote.ts';
import * as s from '../../api/schema.ts';

/** A gossip query would not do, because clients with `use` access can send one. */
export const TOPICS = {
  operation: { request: s.object({ operation: s.text, request: s.unknown }), reply: TARGET_ANSWER },
};
