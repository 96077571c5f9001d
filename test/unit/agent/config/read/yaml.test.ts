import { describe, expect, it } from 'vitest';
import { readConfig } from '../../../../../src/agent/config/read/decode.ts';
import { excerpt, placeFinder } from '../../../../../src/agent/config/read/diagnostic.ts';
import { syntaxOf } from '../../../../../src/agent/config/read/syntax.ts';
import { CONFIG_TABLE } from '../../../../../src/agent/config/table/table.ts';

const YAML = await syntaxOf('c.yaml', '');

const TOO_MANY_ALIASES = 'aliases expand to more than 100000 values or 4 MiB of text; use fewer aliases';

function read(text: string) {
  const found = readConfig(CONFIG_TABLE, 'c.yaml', text, YAML);
  return 'layer' in found ? found : { ...found, error: found.error.message };
}

/** Returns each error in the file with its position, message and suggestion. */
function faults(text: string): readonly string[] {
  const found = read(text);
  if ('layer' in found) return [];
  return found.faults.map(({ place, text: why, hint }) => {
    return `${place?.line}:${place?.column} ${why}${hint === undefined ? '' : `, ${hint}`}`;
  });
}

describe('a configuration in YAML', () => {
  it('is equivalent to the same JSON, and supports comments, anchors and block scalars', () => {
    const yaml = read(
      `# This host
node_name: web-1
bind: 10.0.0.5   # the inner network
tags: &tags {role: web, 8: "9"}
start_join:
  - 10.0.0.1
leave_on_terminate: true
retry_interval: 1m30s
handlers:
  lb:
    run: |
      ./lb.sh
      ./done.sh
    environment: { set: *tags }
`,
    );
    const json = readConfig(
      CONFIG_TABLE,
      'c.json',
      `{"node_name": "web-1", "bind": "10.0.0.5", "tags": {"role": "web", "8": "9"}, "start_join": ["10.0.0.1"],
        "leave_on_terminate": true, "retry_interval": "1m30s",
        "handlers": {"lb": {"run": "./lb.sh\\n./done.sh\\n", "environment": {"set": {"role": "web", "8": "9"}}}}}`,
    );
    const values = (found: typeof yaml | typeof json) =>
      'layer' in found ? found.layer.map(({ key, value }) => [key, value]) : found.error;
    expect(values(yaml)).toEqual(values(json));
    expect(values(yaml)).toHaveLength(7);
    expect('layer' in yaml && yaml.layer[1]?.origin.at).toBe('c.yaml:3');
  });

  it('may be empty or contain keys without a value', () => {
    expect(read('# nothing yet\n')).toEqual({ layer: [] });
    expect(read('bind:\ntags:\n')).toEqual({ layer: [] });
  });

  it('reports the same errors as JSON, with the line and a suggestion', () => {
    expect(read('node_name: x\n\nnodename: y')).toMatchObject({
      error:
        "Error decoding 'c.yaml': 1 error(s) decoding:\n\n* '' has invalid keys: nodename\n" +
        "    c.yaml:3: unknown key 'nodename', did you mean 'node_name'?",
    });
    expect(faults('tags:\n  port: 80\nretry_interval: 5\nprotocol: .inf')).toEqual([
      "2:9 'tags[port]' must be a string, not the number 80, put the value in quotes",
      "3:17 'retry_interval' must be a duration such as '30s', not the number 5",
      "4:11 'protocol' must be a whole number, not a string",
    ]);
  });

  it.each([
    ['bind:x\nrole: y', "1:1 a line has no ': ' between key and value"],
    [
      'bind:x',
      "1:1 a configuration must be one object: write each line like 'bind: 10.0.0.5', with a space after the colon",
    ],
    [
      'bind: x\n  role: y',
      "1:7 unexpected nested key; check that the next line is not indented too far, and put quotes around a value that contains ': '",
    ],
    [
      'tags:\n  - a\n role: y',
      '3:1 the indentation of this line differs from the other items at the same level',
    ],
    [
      'bind:\u00a0x\nrole: y',
      "1:1 a line has no ': ' between key and value, the line contains a no-break space (U+00A0); replace the character with a normal space",
    ],
    ['\tbind: x', '1:1 tabs are not allowed as indentation'],
    ['bind: a\nbind: b', "2:1 'bind' is a duplicate key; remove one of the entries"],
    [
      'rpc_auth: !vault abc',
      '1:11 unknown YAML tag; if the ! belongs to the value, put the whole value in quotes',
    ],
    ['bind: a\n---\nbind: b', '2:1 a configuration must be a single YAML document'],
    ['events: [*]', '1:10 a bare * starts an alias; write "*" in quotes'],
    ['bind: *b', '1:7 the anchor &b is not defined before this alias'],
    ['? [a]\n: b', '1:3 a key must be a string'],
  ])('%j is rejected with the position of the error', (text, expected) => {
    expect(faults(text)).toEqual([expected]);
  });

  it('is rejected if it exceeds the limits on aliases, depth or size', () => {
    const laughs = [
      'a: &a [x]',
      ...[...'bcdefghij'].map((name, at) => {
        const before = `*${'abcdefghi'[at]}`;
        return `${name}: &${name} [${Array(9).fill(before).join(', ')}]`;
      }),
    ];
    const texts = [
      laughs.join('\n'),
      `retry_join: [&a ${'x'.repeat(60_000)}, ${'*a,'.repeat(20_000)}]`,
      'a: &a [*a]',
      '? '.repeat(9999),
      '- '.repeat(9999),
      '{a: '.repeat(9999),
      '\n'.repeat(1 << 20),
    ];
    expect(texts.map((text) => faults(text)[0]?.replace(/^\S+ /, ''))).toEqual([
      TOO_MANY_ALIASES,
      TOO_MANY_ALIASES,
      '*a is a circular alias: it refers to a value that contains the alias itself',
      ...Array(3).fill('exceeded max depth'),
      'a YAML file is limited to 128 KiB; use JSON for a larger configuration',
    ]);
  });
});

describe('YAML anchors', () => {
  function firstValue(text: string): unknown {
    const found = read(text);
    return 'layer' in found ? found.layer[0]?.value : found.error;
  }

  const mapOf = (entries: object) => new Map(Object.entries(entries));

  it('merge with <<, where own keys take precedence, then earlier mappings', () => {
    const text = `handlers:
  a: &a { run: a, timeout: 1s }
  b: &b { <<: *a, run: b, directory: /b }
  c: { timeout: 3s, <<: [*a, *b] }`;
    expect(firstValue(text)).toEqual(
      mapOf({
        a: mapOf({ run: 'a', timeout: 1_000 }),
        b: mapOf({ run: 'b', timeout: 1_000, directory: '/b' }),
        c: mapOf({ run: 'a', timeout: 3_000, directory: '/b' }),
      }),
    );
  });

  it('merge under a YAML 1.1 directive, but not through a quoted key', () => {
    expect(firstValue('%YAML 1.1\n---\ntags: { <<: { a: b } }')).toEqual(mapOf({ a: 'b' }));
    expect(firstValue('tags: { "<<": a }')).toEqual(mapOf({ '<<': 'a' }));
  });

  it('reject a merge key whose value is not a mapping', () => {
    expect(faults('tags: { <<: base }')).toEqual([
      "1:13 the merge key '<<' takes a mapping or a list of mappings, as in '<<: *base'",
    ]);
  });

  it('resolve to the latest definition before the alias', () => {
    const text = `handlers:
  a: &a { run: &run first }
  b: { run: &run second }
  c: *a
  d: { run: *run }`;
    const [first, second] = [mapOf({ run: 'first' }), mapOf({ run: 'second' })];
    expect(firstValue(text)).toEqual(mapOf({ a: first, b: second, c: first, d: second }));
  });
});

describe('an excerpt of YAML', () => {
  it('hides secrets in plain values, under quoted keys and in block scalars', () => {
    const text = 'encrypt_key: hunter2\n"rpc_auth": hunter2 x\ntoken: |\n  hunter2\n  hunter2\nhere: @';
    const shown = (file: string) => excerpt(text, { ...placeFinder(file, text)(text.indexOf('@')), line: 6 });
    expect(shown('c.yaml').join('\n')).not.toContain('hunter2');
    for (const line of [1, 2, 4, 5]) {
      expect(excerpt(text, { path: 'c.yml', line, column: 1, length: 1 }).join('\n')).not.toContain(
        'hunter2',
      );
    }
    expect(shown('c.yaml')).toContain('6 | here: @');
  });
});

describe('a command in YAML', () => {
  /** A check whose `run` has these lines. */
  const check = (lines: string): string => `checks:\n  a:\n    run: ${lines.replaceAll('\n', '\n      ')}\n`;

  it('may follow the ! that a generator puts before a quoted item or tag', () => {
    expect(faults(`tags:\n  rack: ! '10'\nevent_handlers:\n- ! '*=true'`)).toEqual([]);
  });

  it.each(['! test -e /a', '! [ -e /a ]', '! "/bin/a"', '!test -e /a'])(
    'is refused if it would lose the ! of %j',
    (run) => {
      expect(faults(check(run))).toEqual([expect.stringMatching(/^3:10 .*put the whole value in quotes/)]);
    },
  );

  it.each([
    'cd /srv/app\n./deploy.sh',
    '\ncd /srv/app\n./deploy.sh',
    '>-\ncd /srv/app\n./deploy.sh',
    'git pull && cd "/srv/my app"\n./deploy.sh',
    '>\ncd /srv/app\n# the release\n./deploy.sh',
    '>\ncd /srv/app # the release\n./deploy.sh',
    'set -e\ncd /srv/app\n./deploy.sh',
    'cd -P $(dirname $(pwd)) 2>/dev/null\n./deploy.sh',
    'if true; then cd /srv/app\n./deploy.sh; fi',
  ])('is refused if the lines of %j give cd a second argument', (run) => {
    expect(faults(check(run))).toEqual([expect.stringMatching(/'checks.a.run': .*start the value with \|/)]);
  });

  it('is also checked in a list', () => {
    for (const text of [
      'event_handlers:\n  - user:deploy=cd /srv/app\n    ./deploy.sh',
      'checks:\n  a:\n    command:\n      - sh\n      - -c\n      - cd /srv/app\n        ./deploy.sh',
    ])
      expect(faults(text)).toEqual([expect.stringContaining('start the value with |')]);
  });

  it.each([
    '"! test -e /a"',
    'test ! -e /a',
    '|\ncd /srv/app\n./deploy.sh',
    'cd /srv/app\n\n./deploy.sh',
    'cd /srv/app &&\n./deploy.sh',
    'cd /srv/app\n&& ./deploy.sh',
    'cd /srv/app;\n./deploy.sh',
    'true && cd\n/srv/app && ./deploy.sh',
    'cd --\n/srv/app && ./deploy.sh',
    'cd "/srv/my\napp" && ./deploy.sh',
    'cd $(dirname\n/srv/app/x) && ./deploy.sh',
    'cd /srv/app\n2>/dev/null || exit 1',
    'cd /srv/app >\n/dev/null && ./deploy.sh',
    'echo cd /srv/app\nfailed',
    'logger "a; cd /srv/app\nfailed"',
    'curl -fsS\nhttp://localhost/health',
    'MODE=cd ./pipeline\nproduction',
    '>-\n./pipeline\n--mode=cd\n--region=fra\n--wait',
    '>-\n./pipeline\ncd\nproduction\nweb',
    '>-\n./pipeline\ncd production\n--wait',
    "ssh web1\ncd /srv/app\n'&&' ./deploy.sh",
    'ssh web1\ncd /srv/app\\;\n./deploy.sh',
    '>\ncd /srv/app\n# the release\n\n./deploy.sh',
    '! |\n./deploy.sh',
  ])('stays valid as %j', (run) => {
    expect(faults(check(run))).toEqual([]);
  });

  it('is not confused with a wrapped tag', () => {
    expect(faults('tags:\n  note: cd player\n    repairs')).toEqual([]);
  });
});
