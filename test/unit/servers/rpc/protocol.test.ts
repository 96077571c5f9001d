import { expect, it } from 'vitest';
import { COMMANDS } from '../../../../src/servers/rpc/protocol.ts';

// The agent would wait indefinitely for a body that a released client does not send. Add only new commands here.
const WITHOUT_BODY =
  `accept-joins checks cluster-health dial-back duties event-names handlers health jobs join-failed
  join-info keyrings leave leave-impact list-keys local-services maint maint-duties maint-shutdown members
  reload renderers restart restart-service settings stats tag-sources`.split(/\s+/);

it('neither adds a request body to a released command nor removes one', () => {
  const names = Object.entries(COMMANDS).flatMap(([name, { request }]) => (request ? [] : [name]));
  expect(names.sort()).toEqual(WITHOUT_BODY);
});
