import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRoute } from '../../../../src/agent/config/route-file.ts';
import { CONFIG_COPY_FILE, usableCopy } from '../../../../src/agent/reload/config-copy.ts';
import { CloneGuard } from '../../../../src/agent/state/clone-guard.ts';
import { recordRetiredKeys } from '../../../../src/agent/state/retired-keys.ts';
import { PeerFile, rosterJson } from '../../../../src/agent/state/saved-peers.ts';
import { TemporaryTags } from '../../../../src/agent/state/temporary-tags.ts';
import { GuardStateFile, stateJson } from '../../../../src/feature-api/guard-state.ts';
import { AgentChecks } from '../../../../src/features/checks/feature.ts';
import { Listings } from '../../../../src/features/drain/listings.ts';
import { Proofs } from '../../../../src/features/drain/serving/proofs.ts';
import { UsedBy } from '../../../../src/features/drain/serving/used-by.ts';
import { openDutyStore } from '../../../../src/features/duties/state.ts';
import { memberFile, readMembers, savedMember } from '../../../../src/handlers/member-events/ledger-file.ts';
import { journalFile, LostJournal } from '../../../../src/handlers/user-events/lost-journal.ts';
import { OldLosses } from '../../../../src/handlers/user-events/old-losses.ts';
import { HistoryRecorder } from '../../../../src/runtime/history/recorder.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { runFile } from '../../../../src/system/scripts/history-file.ts';
import { testStores } from '../../../support/platform.ts';
import { realStores } from '../../../support/real-stores.ts';
import { frozenPath, frozenState, RELEASES, recordsIn, releasesSince } from '../../../support/releases.ts';

/** State that expires is read here with a stopped clock. test/e2e/upgrade/releases.test.ts starts an agent on the same files. */

function rig(release: string) {
  const directory = frozenState(release);
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const values = { state_dir: directory, history_size: 10_000, history_age: 1e10 };
  /** Returns the content of a JSON file, and an agent context whose clock shows the time when the file was written. */
  const open = (name: string) => {
    const { at: savedAt, version: _, ...content } = JSON.parse(readFileSync(join(directory, name), 'utf8'));
    const at: number = savedAt ?? content.roster.at;
    const now = (): Date => new Date(at);
    const log = { write: (_level: string, _source: string, text: string) => warn(text) };
    const clock = { ...SYSTEM_CLOCK, wall: () => at };
    return { content, now, context: { clock, log, stores: testStores(directory, warnings) } as never };
  };
  return { directory, warnings, warn, values, open };
}

describe.each(RELEASES)('the state directory of release %s', (release) => {
  it('loads every run', () => {
    const { directory, warnings, warn } = rig(release);
    const path = join(directory, 'handler-runs.jsonl');
    const file = runFile(path, realStores(warn), warn);
    expect([file.load(() => []), warnings]).toEqual([recordsIn(path), []]);
    void file.close();
  });
});

describe.each(RELEASES.slice(0, RELEASES.indexOf('0.4.0')))(
  'release %s, whose guards saved only names',
  (release) => {
    it.each([
      ['renderer', 'hosts'],
      ['handler', 'view'],
    ] as const)('loads the complete guard state of %s %s', (kind, name) => {
      const { warnings, open } = rig(release);
      const { content, context } = open(`guards/${kind}-${name}.json`);
      const state = new GuardStateFile(context, kind).restore(name);
      const loaded = {
        applied: state?.entries.map((entry) => entry.name),
        seen: state?.alive.map((span) => [
          span.name,
          -span.endedAt,
          ...(span.place === '' ? [] : [span.place]),
        ]),
        foreign: state?.foreign,
      };
      expect([loaded, state?.agoMs, warnings]).toEqual([content, 0, []]);
    });
  },
);

describe('the files that release 0.1.0 added', () => {
  it('yield the whole history', async () => {
    const { directory, warnings, warn, values, open } = rig('0.1.0');
    const stored = recordsIn(join(directory, 'history.jsonl'));
    const recorder = new HistoryRecorder({
      nodeName: 'web1',
      values,
      stores: realStores(warn),
      now: open('guards/handler-view.json').now,
      warn,
    });
    await recorder.stop();
    expect([recorder.journal.entries().slice(0, stored.length), warnings]).toEqual([stored, []]);
  });

  it('yield the duty with its epoch', () => {
    const { directory, warnings, open } = rig('0.1.0');
    const { content, now } = open('duties.json');
    const held = new Map([['nightly', content.held.nightly]]);
    const clock = { ...SYSTEM_CLOCK, wall: () => now().getTime() };
    const { initial } = openDutyStore(testStores(directory, warnings), clock, () => undefined);
    expect([initial, warnings]).toEqual([{ held, seen: content.seen }, []]);
  });

  it('yield the last result of the check', () => {
    const { open } = rig('0.1.0');
    const announced: ReadonlyMap<string, string>[] = [];
    const tags = { keep: (_part: string, kept: ReadonlyMap<string, string>) => announced.push(kept) };
    const specs = [{ name: 'service', tag: { name: 'health' } }];
    new AgentChecks({ ...(open('checks.json').context as object), tags } as never, specs as never);
    // Without a stored result, a check is announced as failing until it has run.
    expect(announced).toEqual([new Map([['health', 'passing']])]);
  });
});

describe.each(releasesSince('0.4.0'))('the state of release %s', (release) => {
  it.each([
    ['renderer', 'hosts', undefined],
    ['handler', 'view', undefined],
    ['handler', 'pool', 'web'],
  ] as const)('yields the complete entries of the guards of %s %s', (kind, name, service) => {
    const { warnings, open } = rig(release);
    const { content, context } = open(`guards/${kind}-${name}.json`);
    const state = new GuardStateFile(context, kind).restore(name);
    expect([state && stateJson(state, 0), warnings]).toMatchObject([content, []]);
    expect(state?.entries.map(({ instance }) => instance?.name)).toContain(service);
  });

  it('yields the complete roster', () => {
    const { warnings, open } = rig(release);
    const { content, context } = open('peers.json');
    const { roster } = new PeerFile(context, false);
    expect([roster && rosterJson(roster, content.roster.at), warnings]).toMatchObject([content.roster, []]);
  });

  it('yields the saved route', () => {
    const notes: string[] = [];
    const route = readRoute([frozenPath(release, 'conf')], notes);
    expect([route, notes]).toEqual([{ interface: 'eth1', peer: '10.0.0.2' }, []]);
  });
});

describe.each(releasesSince('0.6.0'))("the handlers' record of release %s", (release) => {
  it('yields every member with its status, its tags and the handlers that list it', () => {
    const { directory, warnings, warn } = rig(release);
    const path = join(directory, 'handler-members.jsonl');
    const stored = recordsIn(path);
    const file = memberFile(path, realStores(warn), warn);
    const boot = {
      clock: { wall: () => 4e12, hostNow: () => 0 },
      bootId: '00000000-0000-4000-8000-000000000001',
    };
    const records = readMembers(
      file.load(() => []),
      boot,
    );
    void file.close();
    expect([records.map((record) => savedMember(record, boot)), warnings]).toEqual([stored, []]);
    expect(records.map(({ member, handlers }) => [member.name, member.status, handlers.length])).toEqual([
      ['web1', 'alive', 2],
      ['web2', 'alive', 2],
      ['web3', 'failed', 1],
      ['web4', 'left', 1],
    ]);
  });
});

describe.each(releasesSince('0.7.0'))('the state of release %s', (release) => {
  const read = (directory: string, name: string) => JSON.parse(readFileSync(join(directory, name), 'utf8'));

  it('yields the lost user event, and the one before it', () => {
    const directory = frozenState(release);
    const stores = testStores(directory);
    const [{ at, earlier = 0 }] = existsSync(join(directory, 'lost-events.json'))
      ? read(directory, 'lost-events.json').events
      : [{ at: read(directory, 'peers.json').roster.at, earlier: 1 }];
    const lists = new LostJournal(
      journalFile(directory, stores, () => {}),
      new Map(),
      () => at,
    ).load(false);
    new OldLosses(stores).addTo(lists, () => true, at);
    const { losses, unlisted } = lists.get('migrate');
    const newest = losses.filter(({ isOvertaken }) => !isOvertaken);
    expect(newest.map(({ cause, event }) => `${cause} ${event.payload}`)).toEqual(['failed v7']);
    expect(losses.length + (unlisted.get('migrate') ?? 0)).toBe(1 + earlier);
  });

  it('keeps its retired key at the next rotation', async () => {
    const { directory } = rig(release);
    const digests = () => read(directory, 'retired-keys.json').digests;
    const [retired] = digests();
    recordRetiredKeys(testStores(directory), [Buffer.alloc(32, 3)])([Buffer.alloc(32, 4)]);
    await expect.poll(digests).toEqual([retired, expect.any(String)]);
  });
});

it.each(releasesSince('0.13.0'))('a host keeps the loss of its peers that release %s recorded', (release) => {
  const warnings = [];
  const host = { clock: SYSTEM_CLOCK, stores: testStores(frozenState(release, 'lost'), warnings) };
  const file = new PeerFile(host, false, [], { isOnlyWayBack: true });
  expect([file.hasLostPeers, warnings]).toEqual([true, []]);
});

describe.each(releasesSince('3.0.0'))('the state of release %s', (release) => {
  it('yields the address by which a copy of the host is recognized', async () => {
    const host = { clock: SYSTEM_CLOCK, nodeName: 'web1', stores: testStores(frozenState(release)) };
    new CloneGuard(host).see({ type: 'vote', isWon: false, rival: { ip: '127.0.0.1', port: 7946 } });
    await expect
      .poll(() => readFileSync(host.stores.files.pathOf('addresses.json'), 'utf8'))
      .toContain('"original":"127.0.0.1:7946"');
  });

  it('yields the members that the balancer has notified', async () => {
    const stores = testStores(frozenState(release));
    new Listings({}, stores).received('lb', true);
    await expect
      .poll(() => JSON.parse(readFileSync(stores.files.pathOf('listings.json'), 'utf8')))
      .toMatchObject({ balancers: ['lb'], notified: ['web2', 'web3'] });
  });
});

describe.each(releasesSince('4.0.0'))('the state of release %s', (release) => {
  it('yields the probes that have passed, and the pools that could use the host', () => {
    const stores = testStores(frozenState(release, 'serving'));
    expect(new Proofs(stores).has('nginx/web', 'http /')).toBe(true);
    expect(new UsedBy(stores).usesOn('lb')).toEqual([{ id: 'nginx/web', fixedPorts: [8080] }]);
  });

  it('yields the copy of the loaded configuration', () => {
    const directory = frozenState(release, 'crashed');
    const path = join(directory, CONFIG_COPY_FILE);
    // The saved digest covers the paths of the invalid files, so it is replaced with the digest of no files.
    const saved = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ ...saved, replaces: hash('sha256', '') }));
    expect(usableCopy(directory, { paths: [], bootId: 'next' })).toEqual([
      { path: '/mnt/typo.json', text: '{ "tags": { "role": "web" } }\n' },
    ]);
  });

  it('yields the temporary tags after a crash', () => {
    const directory = frozenState(release, 'crashed');
    const { boot } = JSON.parse(readFileSync(join(directory, 'temporary-tags.json'), 'utf8'));
    const tags = new Map([['role', 'web']]);
    const config = () => ({ tags, allTags: tags, values: { protocol: 5 } });
    const restored = new TemporaryTags(
      { stores: testStores(directory), boot, config, warn: expect.fail },
      tags,
    );
    expect(Object.fromEntries(restored.tags)).toEqual({ role: 'web', ready: 'yes' });
  });
});
