import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { readConfiguration } from '../../../../src/agent/config/load.ts';
import { ipBytes } from '../../../../src/base/address.ts';
import { encodeBase64 } from '../../../../src/base/base64.ts';
import type { SetupFlags } from '../../../../src/setup/context.ts';
import { type Facts, gatherFacts } from '../../../../src/setup/host/facts.ts';
import type { AgentState } from '../../../../src/setup/host/host.ts';
import type { Answer } from '../../../../src/setup/join/probe.ts';
import { type Decision, decide, hasMoved, stepFor } from '../../../../src/setup/plan/decide.ts';
import type { SetupRequest } from '../../../../src/setup/request.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { member } from '../../cli/fake-context.ts';

const [OLD, NEW, SELF, DNS] = ['10.0.0.1', '10.0.1.1', '10.0.0.2', 'seed.example'];
const KEYS = {
  old: new Uint8Array(32).fill(1),
  token: new Uint8Array(32).fill(2),
  random: new Uint8Array(32).fill(3),
};

function answerOf(ips: Record<string, string>): Answer {
  const all = Object.entries(ips).map(([name, ip]) => [name, { ip, port: 7946 }] as const);
  const members = new Map(all.map(([name, address]) => [name, { address, state: 'alive' as const }]));
  return { address: all[0]![1], localIp: SELF, addresses: new Map(all), members };
}

const COMMON = {
  flags: { iface: '', advertise: '' } as SetupFlags,
  tags: new Map(),
  ephemeral: false,
  newCluster: false,
};
const JOINING = { ...COMMON, answer: answerOf({ staging: NEW }) };
const REQUESTS = {
  init: { ...COMMON, mode: 'init' },
  address: { ...JOINING, mode: 'address', entries: [NEW] },
  token: {
    ...JOINING,
    mode: 'token',
    entries: [],
    force: false,
    token: { key: KEYS.token, label: '', addresses: [] },
  },
} satisfies Record<string, SetupRequest>;

interface State {
  readonly files: Record<string, unknown>;
  readonly agent?: AgentState;
}

const CONFIGURED = { keyring: [encodeBase64(KEYS.old)], 'cluster.json': { retry_join: [OLD] } };
const MEMBER = { ...CONFIGURED, 'state/peers.json': { peers: [{ name: 'db', address: { ip: OLD } }] } };
const AGENT: AgentState = {
  name: 'web1',
  self: member('web1', { addr: ipBytes(SELF)! }),
  peers: [member('db', { addr: ipBytes(OLD)! })],
  keys: [KEYS.old],
  label: '',
  isReached: true,
};
const STATES = {
  new: { files: {} },
  running: { files: MEMBER, agent: AGENT },
  stopped: { files: MEMBER },
  left: { files: { ...CONFIGURED, 'state/peers.json': { peers: [], left: true } } },
  purged: { files: CONFIGURED },
  image: { files: { 'cluster.json': { retry_join: [DNS] } } },
} satisfies Record<string, State>;

async function factsOf({ files: contents, agent }: State, { mode }: SetupRequest): Promise<Facts> {
  const directory = folderOfTest();
  mkdirSync(join(directory, 'state'), { recursive: true });
  for (const [name, content] of Object.entries(contents))
    writeFileSync(join(directory, name), JSON.stringify(content), { mode: 0o600 });
  const flags = Object.entries({
    'config-dir': directory,
    'state-dir': join(directory, 'state'),
    node: 'web1',
  }).map(([name, value]) => ({ name, value }));
  const { config, files } = await readConfiguration(flags, {}, systemHost);
  const launch = {
    isService: true,
    user: '',
    pid: undefined,
    flags,
    hasHiddenKey: false,
    env: {},
    workingDirectory: '/',
  };
  return {
    ...gatherFacts({ directory, launch, config: config!, files }, agent, mode),
    randomKey: KEYS.random,
    localIps: [SELF],
  };
}

async function outcome(state: State, request: SetupRequest) {
  const facts = await factsOf(state, request);
  const decision = decide(facts, request);
  const fragment = decision.fragment ? JSON.parse(decision.fragment.text) : facts.fragment;
  const [key = 'kept'] = Object.entries(KEYS).find(([, one]) => one === decision.keyring?.keys[0]) ?? [];
  return {
    key,
    fragment,
    seeds: fragment.retry_join ?? [],
    step: stepFor(facts.agent, request, decision, SELF),
  };
}

it.each([
  ['init', 'new', 'random', [], 'start'],
  ['init', 'running', 'kept', [OLD], 'reload'],
  ['init', 'stopped', 'kept', [OLD], 'start'],
  ['init', 'left', 'kept', [OLD], 'start'],
  ['init', 'purged', 'kept', [OLD], 'start'],
  ['init', 'image', 'random', [DNS], 'start'],
  ['token', 'new', 'token', [], 'start'],
  ['token', 'image', 'token', [DNS], 'start'],
  ['address', 'new', 'kept', [NEW], 'start'],
  ['address', 'running', 'kept', [OLD], undefined],
  ['address', 'purged', 'kept', [NEW], 'start'],
  ['address', 'image', 'kept', [NEW, DNS], 'start'],
] as const)('mode %s, host %s: key %s, seeds %j, step %s', async (mode, state, key, seeds, step) => {
  expect(await outcome(STATES[state], REQUESTS[mode])).toMatchObject({ key, seeds, step });
});

it.each(['running', 'stopped', 'left', 'purged'] as const)(
  "refuses another cluster's token on a %s host",
  async (state) => {
    await expect(outcome(STATES[state], REQUESTS.token)).rejects.toThrow('different gossip key');
    await expect(outcome(STATES[state], { ...REQUESTS.token, force: true })).rejects.toThrow(
      'belongs to another cluster',
    );
  },
);

it.each([
  ['init', 'random', []],
  ['token', 'token', []],
  ['address', 'kept', [NEW]],
] as const)('mode %s with -new-cluster: key %s, seeds %j', async (mode, key, seeds) => {
  const alone: State = {
    files: { 'cluster.json': { retry_join: [NEW, OLD] } },
    agent: { ...AGENT, peers: [] },
  };
  for (const state of [STATES.new, STATES.left, STATES.purged, STATES.image, alone])
    expect(await outcome(state, { ...REQUESTS[mode], newCluster: true })).toMatchObject({
      key,
      seeds,
      step: 'start',
    });
});

it("keeps the tags in a move, and replaces the saved label but not the operator's", async () => {
  const request: SetupRequest = { ...REQUESTS.token, newCluster: true };
  const files = { 'cluster.json': { label: 'old', tags: { role: 'web' } } };
  expect((await outcome({ files }, request)).fragment).toEqual({
    keyring_file: expect.any(String),
    tags: { role: 'web' },
  });
  await expect(outcome({ files: { ...files, 'a.json': { label: 'old' } } }, request)).rejects.toThrow(
    "label 'old'",
  );
});

it("drops only the fragment's IP addresses outside the cluster, and names what stays", async () => {
  const saved = [OLD, `${NEW}:7950`, 'fd00::1', `${NEW}:7946`, DNS];
  const state: State = {
    files: { 'cluster.json': { retry_join: saved }, 'own.json': { retry_join: [OLD] } },
  };
  expect((await outcome(state, REQUESTS.address)).seeds).toEqual([NEW, `${NEW}:7946`, DNS]);
  expect(
    decide(await factsOf(state, REQUESTS.address), REQUESTS.address).warnings.map(([problem]) => problem),
  ).toEqual([
    ...saved.slice(0, 3).map((entry) => expect.stringContaining(`dropped the saved join address ${entry} `)),
    expect.stringContaining(`also joins ${DNS}`),
    expect.stringMatching(/also joins 10.0.0.1 .*own.json/),
  ]);
});

it.each([
  ['running', { db: OLD, web1: SELF }, true],
  ['stopped', { db: OLD, web1: SELF }, true],
  ['running', { db: NEW, web1: SELF }, false],
  ['stopped', { db: OLD }, false],
  ['left', { db: OLD, web1: SELF }, false],
] as const)('takes a %s host as already moved to the cluster %j: %s', async (state, members, expected) => {
  const request: SetupRequest = { ...REQUESTS.address, answer: answerOf(members) };
  expect(hasMoved(await factsOf(STATES[state], request), request)).toBe(expected);
});

it.each([
  ['a live peer is alive there', 'alive', 'alive', true],
  ['its live peer is dead there', 'alive', 'dead', false],
  ['only one of its failed peers is there', 'failed', 'alive', false],
] as const)('decides whether a host with two peers has moved if %s', async (_, status, state, expected) => {
  const members = new Map([['db', { address: { ip: OLD, port: 7946 }, state }]]);
  const request: SetupRequest = {
    ...REQUESTS.address,
    answer: { ...answerOf({ db: OLD, web1: SELF }), members },
  };
  const savedPeers = ['other', 'db'].map((name) => ({ name, ip: OLD }));
  const peers = savedPeers.map(({ name }) => member(name, { addr: ipBytes(OLD)!, status }));
  const facts: Facts = {
    ...(await factsOf(STATES.running, request)),
    agent: { ...AGENT, peers },
    savedPeers,
  };
  expect([hasMoved(facts, request), hasMoved(facts, REQUESTS.init)]).toEqual([expected, false]);
});

it.each([
  ['cluster.json', { advertise: OLD }, 'iface', 'lo', false],
  ['own.json', { advertise: OLD }, 'iface', 'lo', true],
  ['own.json', { advertise: OLD }, 'advertise', OLD, false],
  ['own.json', { interface: 'lo' }, 'advertise', OLD, false],
  ['own.json', { interface: 'lo' }, 'iface', 'eth9', true],
])('if %s has %j, -%s=%s is a conflict: %s', async (file, content, name, value, isConflict) => {
  const request: SetupRequest = { ...REQUESTS.init, flags: { ...COMMON.flags, [name]: value } };
  const facts = await factsOf({ files: { [file]: content } }, request);
  if (isConflict) expect(() => decide(facts, request)).toThrow(file);
  else expect(decide(facts, request).addressFlags).toEqual([{ name, value }]);
});

it.each([
  ['a keyless agent that joins by address', { keys: [] }, REQUESTS.address, SELF, undefined],
  ['a keyless agent that gets a key', { keys: [] }, REQUESTS.token, SELF, 'restart'],
  ['a new address', {}, REQUESTS.address, NEW, 'restart'],
  ['an unknown address', {}, REQUESTS.address, undefined, undefined],
  ['a tag that the agent has', {}, { ...REQUESTS.init, tags: new Map([['role', 'web']]) }, SELF, undefined],
  [
    'one new tag of two',
    {},
    { ...REQUESTS.init, tags: new Map([['role', 'web']]), ephemeral: true },
    SELF,
    'reload',
  ],
])('chooses the step for %s if the files are correct', (_, agent, request, ip, step) => {
  const self = member('web1', { addr: ipBytes(SELF)!, tags: new Map([['role', 'web']]) });
  expect(stepFor({ ...AGENT, self, ...agent }, request, { replacesKeys: false } as Decision, ip)).toBe(step);
});
