import { chmodSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { ConfigHost } from '../../../../../src/agent/config/host.ts';
import { loadConfig } from '../../../../../src/agent/config/load.ts';
import { folderOfFile } from '../../../../support/folder.ts';
import { givenFlags } from '../../../../support/given-flags.ts';
import { withNoteTexts } from '../../../../support/notes.ts';

const directory = folderOfFile();

function file(name: string, content: string, mode = 0o600): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
}

const INTERFACES: Readonly<Record<string, readonly string[]>> = {
  eth0: ['169.254.3.4', 'fe80::1', '10.1.2.3', 'fd00::1'],
  shared: ['fd00::100', 'fd00::1'],
  bare: [],
  local: ['169.254.1.1', 'fe80::2'],
};

const host: ConfigHost = {
  hostName: () => 'this-host',
  interfaceAddresses: (name) => INTERFACES[name],
  user: () => undefined,
  group: () => undefined,
  lookup: (name) =>
    name === 'seed' ? Promise.resolve('10.9.9.9') : Promise.reject(new Error(`lookup ${name}: no such host`)),
};

const load = (words: readonly string[], env: Record<string, string> = {}) =>
  loadConfig(givenFlags(words), env, host).then(withNoteTexts);

const json = (object: unknown) => `-config-file=${file('case.json', JSON.stringify(object))}`;

const KEY = Buffer.alloc(32, 7).toString('base64');

describe('settings', () => {
  it("have Serf's defaults, with the host name as the node name", async () => {
    const { config, notes } = await load([]);
    expect(notes).toEqual([]);
    expect(config).toMatchObject({
      nodeName: 'this-host',
      bind: { ip: '0.0.0.0', port: 7946 },
      advertise: undefined,
      encryptKey: undefined,
      profile: 'lan',
      logLevel: 'INFO',
      logFormat: 'text',
      serfEntries: [],
      rpcAuth: '',
      label: '',
    });
  });

  it.each([
    ['-bind=0.0.0.0:1234', { ip: '0.0.0.0', port: 1234 }],
    ['-bind=127.0.0.1', { ip: '127.0.0.1', port: 7946 }],
    ['-bind=:5000', { ip: '0.0.0.0', port: 5000 }],
    ['-bind=[::1]', { ip: '::1', port: 7946 }],
    ['-bind=[::1]:5000', { ip: '::1', port: 5000 }],
    ['-bind=seed:5000', { ip: '10.9.9.9', port: 5000 }],
  ])('accept %s as the bind address', async (word, expected) => {
    expect((await load([word])).config.bind).toEqual(expected);
  });

  it('default the advertised port to 7946 instead of the bind port', async () => {
    const { config } = await load(['-bind=127.0.0.1:5000', '-advertise=10.0.0.1']);
    expect(config.advertise).toEqual({ ip: '10.0.0.1', port: 7946 });
  });

  it('prefer flags to the environment, and the environment to files', async () => {
    const source = json({ rpc_auth: 'from-file', node_name: 'from-file', bind: '127.0.0.9' });
    const { config } = await load([source, '-node=from-flag'], { REEVE_RPC_AUTH: 'from-env' });
    expect([config.rpcAuth, config.nodeName, config.bind.ip]).toEqual(['from-env', 'from-flag', '127.0.0.9']);
  });

  it('load the .json files of a directory in name order, so that later files take precedence', async () => {
    const dir = mkdtempSync(join(directory, 'd'));
    writeFileSync(join(dir, 'b.json'), '{"node_name":"b","start_join":["2"]}');
    writeFileSync(join(dir, 'a.json'), '{"node_name":"a","start_join":["1"]}');
    writeFileSync(join(dir, 'c.conf'), 'not JSON');
    const { config } = await load([`-config-dir=${dir}`, '-join=3']);
    expect(config.nodeName).toBe('b');
    expect(config.values.start_join).toEqual(['1', '2', '3']);
  });

  it('convert the deprecated role setting to the role tag, with a warning', async () => {
    const { config, notes } = await load(['-role=web', '-tag=a=b']);
    expect([...config.tags]).toEqual([
      ['a', 'b'],
      ['role', 'web'],
    ]);
    expect(notes).toEqual(["Deprecation warning: 'Role' has been replaced with 'Tags'"]);
  });

  it('require that user, check and duty tags together fit the size limit', async () => {
    const tags = { note: 'x'.repeat(460) };
    const checks = { web: { tcp: '127.0.0.1:80' } };
    const duties = { vip: {} };
    await load([json({ tags, checks })]);
    await load([json({ tags, duties })]);
    await expect(load([json({ tags, checks, duties })])).rejects.toThrow(
      'The tags that announce the duties are too large',
    );
  });

  it('warn about tags that other members would treat as duties', async () => {
    const { notes } = await load(['-tag=duties=vip', '-tag=duty.vip=1', '-tag=role=web']);
    expect(notes).toEqual([
      expect.stringMatching(
        /^Warning: tags reserved for duties were set manually: 'duties', 'duty\.vip'\. Other members/,
      ),
    ]);
    expect((await load(['-tag=dutiful=yes'])).notes).toEqual([]);
  });

  it('raise intervals below one second to one second, with a warning', async () => {
    const { config, notes } = await load(['-retry-interval=1ms', '-broadcast-timeout=999ms']);
    expect(config.values).toMatchObject({ retry_interval: 1000, broadcast_timeout: 1000 });
    expect(notes).toEqual([
      "Warning: 'RetryInterval' is too low. Setting to 1s",
      "Warning: 'BroadcastTimeout' is too low. Setting to 1s",
    ]);
  });

  it('warn if the RPC port is restricted but the open gossip port can still trigger handlers', async () => {
    const strict = ['-rpc-others=read', '-event-handler=user=true'];
    expect((await load(strict)).notes).toEqual([expect.stringContaining('docs/encryption.md')]);
    for (const flags of [
      [...strict, '-encrypt=MDEyMzQ1Njc4OWFiY2RlZg=='],
      [...strict, '-keyring-file=/k'],
      ['-rpc-others=read'],
      ['-event-handler=user=true'],
    ])
      expect((await load(flags)).notes).toEqual([]);
  });

  it('warn of rejoining without a snapshot', async () => {
    expect((await load(['-rejoin'])).notes).toEqual([
      "Warning: 'RejoinAfterLeave' enabled without snapshot file",
    ]);
    expect((await load(['-rejoin', '-snapshot=/s'])).notes).toEqual([]);
    expect((await load(['-rejoin', '-state-dir=/d'])).notes).toEqual([]);
  });

  it('keep the snapshot at the configured path, otherwise in the state directory, otherwise nowhere', async () => {
    expect((await load([])).config.snapshotPath).toBe('');
    expect((await load(['-state-dir=/d'])).config.snapshotPath).toBe('/d/serf.snapshot');
    expect((await load(['-state-dir=/d', '-snapshot=s'])).config.snapshotPath).toBe('s');
  });

  it('choose the first address of an interface that is not link-local', async () => {
    const { config, notes } = await load(['-iface=eth0', '-bind=0.0.0.0:5000']);
    expect(config.bind).toEqual({ ip: '10.1.2.3', port: 5000 });
    expect(notes).toEqual(["Using interface 'eth0' address '10.1.2.3'"]);
    expect((await load(['-iface=eth0', '-bind=[fd00::1]'])).notes).toEqual([]);
  });

  it("do not choose a duty's virtual IP from the addresses of an interface", async () => {
    const duties = (address: string) => json({ duties: { vip: { command: ['/vip.sh', address, 'eth0'] } } });
    expect((await load(['-iface=eth0', duties('10.1.2.3/32')])).config.bind.ip).toBe('fd00::1');
    expect((await load(['-iface=shared', duties('fd00:0::0100/64')])).config.bind.ip).toBe('fd00::1');
  });

  it('decode the encryption key from a flag, a file or the environment', async () => {
    const path = file('key', `${KEY}\n`);
    expect((await load([`-encrypt=${KEY}`])).config.encryptKey).toEqual(new Uint8Array(32).fill(7));
    expect((await load([`-encrypt-key-file=${path}`])).config.encryptKey).toEqual(new Uint8Array(32).fill(7));
    expect((await load([], { REEVE_ENCRYPT_KEY: KEY })).config.encryptKey).toHaveLength(32);
  });

  it('reject a world-readable or world-writable secret file without printing the secret', async () => {
    for (const mode of [0o644, 0o604, 0o602]) {
      const path = file(`open${mode}`, 'hunter2', mode);
      const text = mode.toString(8);
      await expect(load([`-rpc-auth-file=${path}`])).rejects.toThrow(
        `Invalid rpc_auth_file: ${path} is accessible to every user (mode 0${text}); run: chmod 600 ${path}`,
      );
    }
    const shared = file('group', 'hunter2', 0o640);
    expect((await load([`-rpc-auth-file=${shared}`])).config.rpcAuth).toBe('hunter2');
  });

  it('only warn about a secret in a world-readable configuration file, because Serf accepts that file', async () => {
    const path = file('c.json', '{"rpc_auth":"hunter2"}', 0o644);
    const { config, notes } = await load([`-config-file=${path}`]);
    expect(config.rpcAuth).toBe('hunter2');
    expect(notes).toEqual([
      `Warning: '${path}' contains the secret 'rpc_auth' and is readable by every user. Run chmod 600 on the file, or use 'rpc_auth_file'`,
    ]);
    const closed = file('d.json', '{"rpc_auth":"hunter2"}', 0o600);
    expect((await load([`-config-file=${closed}`])).notes).toEqual([]);
  });
});

describe('an invalid setting', () => {
  it.each([
    [
      '-event-handler=bogus=x',
      "Invalid event script: Event 'bogus' invoking 'x'; did you mean 'user:bogus' or 'query:bogus'?",
    ],
    ['-iface=nope', 'Invalid network interface: route ip+net: no such network interface'],
    ['-mdns-iface=eth0', 'mDNS interface specified without enabling mDNS discovery'],
    ['-iface=bare', "Interface 'bare' has no addresses"],
    ['-iface=local', "Failed to find usable address for interface 'local'"],
    ['-log-level=foo', 'Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]'],
    ['-log-format=xml', 'Invalid log format: xml. Valid log formats are: [text json]'],
    ['-bind=1.2.3.4:x', 'Invalid bind address: address tcp/x: unknown port'],
    ['-bind=::1', 'Invalid bind address: address ::1: too many colons in address'],
    ['-bind=127.0.0.1:99999', 'Invalid bind address: address 99999: invalid port'],
    ['-bind=[::1', "Invalid bind address: address [::1: missing ']' in address"],
    ['-bind=nowhere', 'Invalid bind address: lookup nowhere: no such host'],
    [
      '-advertise=:55',
      'Invalid advertise address: address :55: missing host; other members need a host name or IP address to reach this node',
    ],
    ['-advertise=x:y:z', 'Invalid advertise address: address x:y:z: too many colons in address'],
    ['-encrypt=!!', 'Invalid encryption key: illegal base64 data at input byte 0'],
    ['-encrypt=AAA', 'Invalid encryption key: illegal base64 data at input byte 0'],
    ['-profile=foo', 'Unknown profile: foo'],
    ['-cidrs-allowed=10.0.0.0', "Invalid address range '10.0.0.0': write it like 10.0.0.0/8"],
    ['-cidrs-allowed=10.0.0.0/33', "Invalid address range '10.0.0.0/33': write it like 10.0.0.0/8"],
    [`-label=${'x'.repeat(256)}`, 'Invalid label: 256 bytes, at most 255 are allowed'],
    ['-handler-timeout=-1s', "Invalid 'handler_timeout' (-handler-timeout): must not be negative"],
    ['-config-file=/no/such', "Error reading '/no/such': open /no/such: no such file or directory"],
    ['-rpc-auth-file=/no/such', 'Invalid rpc_auth_file: open /no/such: no such file or directory'],
  ])('%s is rejected with the expected message', async (word, text) => {
    await expect(load([word])).rejects.toThrow(expect.objectContaining({ message: text }));
  });

  it.each([
    ['-mdns-iface=nope', 'Invalid mDNS network interface: route ip+net: no such network interface'],
    ['-mdns-disable-ipv4', 'Invalid mDNS configuration: both IPv4 and IPv6 are disabled'],
  ])('for multicast DNS is rejected: %s', async (word, text) => {
    const words = ['-discover=x', '-mdns-disable-ipv6', word];
    await expect(load(words)).rejects.toThrow(expect.objectContaining({ message: text }));
    await expect(load(words.slice(0, 2))).resolves.toBeDefined();
  });

  it('is rejected if the interface does not have the bind address', async () => {
    await expect(load(['-iface=eth0', '-bind=10.0.0.1'])).rejects.toThrow(
      "Interface 'eth0' has no '10.0.0.1' address",
    );
  });

  it('is rejected if a secret is set both inline and in a file', async () => {
    const path = file('key2', KEY);
    await expect(load([`-encrypt=${KEY}`, `-encrypt-key-file=${path}`])).rejects.toThrow(
      "'encrypt_key' and 'encrypt_key_file' are mutually exclusive",
    );
  });

  it('is rejected if history_size is too large to load at the next start', async () => {
    await expect(load([json({ history_size: 100_000 })])).resolves.toBeDefined();
    await expect(load([json({ history_size: 100_001 })])).rejects.toThrow(
      /^Invalid 'history_size' \(.*\): must not be above 100000$/,
    );
  });

  it('is rejected if event_hold is outside 0s to 1s', async () => {
    const hold = async (text?: string) => (await load([json({ event_hold: text })])).config.values.event_hold;
    expect([await hold(), await hold('0s'), await hold('1s')]).toEqual([100, 0, 1000]);
    await expect(hold('1001ms')).rejects.toThrow(/^Invalid 'event_hold' \(.*\): must not be above 1s$/);
    await expect(hold('-1ms')).rejects.toThrow('must not be negative');
  });

  it('in a file is ignored if Serf also ignores it', async () => {
    await expect(load([json({ enable_syslog: false, syslog_facility: 'DAEMON' })])).resolves.toBeDefined();
  });

  it("is reported in Serf's order: flags, files, handlers, interface, level, addresses, key, profile", async () => {
    const wrong = [
      ['-tag=foo', 'Invalid tag'],
      ['-config-file=/no/such', 'Error reading'],
      ['-event-handler=bogus=x', 'Invalid event script'],
      ['-iface=nope', 'Invalid network interface'],
      ['-mdns-iface=eth0', 'mDNS interface specified'],
      ['-log-level=foo', 'Invalid log level'],
      ['-bind=::1', 'Invalid bind address'],
      ['-advertise=::1', 'Invalid advertise address'],
      ['-encrypt=!!', 'Invalid encryption key'],
      ['-profile=foo', 'Unknown profile'],
    ] as const;
    for (let from = 0; from < wrong.length; from += 1) {
      const words = wrong.slice(from).map(([word]) => word);
      await expect(load(words.reverse())).rejects.toThrow(wrong[from]?.[1]);
    }
  });
});
