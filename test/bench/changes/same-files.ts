import { exitWithUsage, readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { sleep, timeUntil } from '../fleet.ts';
import { print } from '../isolated.ts';
import { isolated, OWN_BUILD, withHosts } from './hosts.ts';

const USAGE = `npm run bench -- same-files --baseline FILE   another build's executable or dist/bin/agent.js
                            --seed 1          selects the changes`;

const SIZE = 40;
const CHANGES = 200;
/** Longer than the coalescing of member events and the wait of the hosts recipe. */
const SETTLE_MS = 2_500;
const RECIPES = { hosts: ['-set=domain=example.net'], haproxy: ['-set=check=true', '-set=reload=true'] };
const TAGS = [
  {},
  {},
  { role: 'db' },
  { port: '8080' },
  { port: 'invalid' },
  { weight: '5' },
  { maint: 'deploy' },
];

const { values } = readArguments(USAGE, {
  baseline: { type: 'string' },
  seed: { type: 'string', default: '1' },
});
const programs = {
  reeve: OWN_BUILD,
  baseline: values.baseline ?? exitWithUsage(USAGE, '--baseline is required'),
};
const random = seededRandom(wholeNumber(USAGE, 'seed', values.seed, 0));

await isolated(import.meta.url, () =>
  withHosts({ size: SIZE, programs, recipes: RECIPES }, async (hosts, crowd) => {
    const files = () => hosts.map((host) => host.read('hosts') + host.read('haproxy'));
    const versions = new Set<string | undefined>();
    let size = SIZE;
    for (let change = 1; change <= CHANGES; change += 1) {
      const kind = ['join', 'failure', 'tags', 'tags'][random.below(4)];
      const index = kind === 'join' ? size++ : 1 + random.below(size - 1);
      const tags = TAGS[random.below(TAGS.length)];
      for (const { ip } of hosts) {
        if (kind === 'failure') crowd.fail(ip, index);
        else crowd.setLoad(ip, index, change, tags);
      }
      await sleep(SETTLE_MS);
      await timeUntil(`identical files after change ${change}`, () => new Set(files()).size === 1, 15_000);
      versions.add(files()[0]);
    }
    print(
      `The files were identical after each of ${CHANGES} changes, and had ${versions.size} different versions.`,
    );
  }),
);
