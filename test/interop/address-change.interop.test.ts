import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { spawnReeve, spawnSerf } from '../support/agents.ts';
import { folderOfTest } from '../support/folder.ts';
import { lan } from '../support/host/lan.ts';
import { NO_NAMESPACES } from '../support/host/network.ts';
import { describeWithSerf } from '../support/interop.ts';

if (NO_NAMESPACES !== undefined)
  console.warn(`Skipped: an address change beside Serf, because ${NO_NAMESPACES}`);

describeWithSerf('a handler on a Serf agent', () => {
  it.skipIf(NO_NAMESPACES !== undefined)(
    'receives the new address and the tags of a member that moves',
    { timeout: 150_000 },
    async () => {
      const folder = folderOfTest();
      const events = join(folder, 'events');
      writeFileSync(events, '');
      const network = await lan(['lb', 'web1']);
      onTestFinished(() => network.close());
      for (const host of ['lb', 'web1']) {
        network.shell(
          host,
          "ip link set lo up; until ip link show eth0 | grep -q 'state UP'; do sleep 0.05; done",
        );
      }
      spawnSerf(['agent', '-node=lb', '-bind=10.78.0.1', `-event-handler=cat >>${events}`], {
        within: network.enter('lb'),
      });
      const flags = [
        '-tag=role=web',
        '-retry-join=10.78.0.1',
        '-retry-interval=1s',
        `-rpc-socket=${folder}/rpc.sock`,
      ];
      spawnReeve(['run', '-node=web1', ...flags], { within: network.enter('web1') });
      // If Serf declares the member dead during the move, it accepts the new address only after a minute.
      const received = () => expect.poll(() => readFileSync(events, 'utf8'), { timeout: 120_000 });
      await received().toContain('web1\t10.78.0.2\tweb');
      network.shell('web1', 'ip address flush dev eth0; ip address add 10.78.0.9/24 dev eth0');
      await received().toContain('web1\t10.78.0.9\tweb');
    },
  );
});
