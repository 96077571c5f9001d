import { describe, expect, it } from 'vitest';
import type { Block } from '../../../../src/base/config-spec.ts';
import { HANDLER_FIELDS } from '../../../../src/handlers/config/keys.ts';
import { namedHandlerSpecs } from '../../../../src/handlers/config/read-named-handlers.ts';
import { decodeConfig } from '../../../support/decode-config.ts';

const MINUTE = 60_000;

/** The checked handlers that a file with this `handlers` object states. */
function specs(handlers: object) {
  const [entry] = decodeConfig('c.json', JSON.stringify({ handlers }));
  return namedHandlerSpecs(entry?.value as ReadonlyMap<string, Block>, {
    host: {
      user: (name) => (name === 'www' ? { name, uid: 33, gid: 33, home: '/var/www' } : undefined),
    },
    timeoutMs: 5 * MINUTE,
  });
}

function failure(text: string): string {
  try {
    decodeConfig('c.json', text);
  } catch (error) {
    return (error as Error).message;
  }
  return 'no error';
}

const failureOf = (handler: object): string => failure(JSON.stringify({ handlers: { h: handler } }));

describe('handlers in a configuration file', () => {
  it('have every default filled in', () => {
    const [spec] = specs({ h: { run: 'true' } });
    expect(spec).toMatchObject({
      name: 'h',
      kind: 'classic',
      command: ['/bin/sh', '-c', 'true'],
      shown: 'true',
      filters: [{ type: '*' }],
      timeoutMs: 5 * MINUTE,
      queue: { limit: 1024, overflow: 'drop-oldest' },
      retry: { attempts: 1, backoffMs: 1000, maxBackoffMs: MINUTE, jitter: 0.2 },
      concurrency: 1,
      user: undefined,
      rerunInterrupted: false,
    });
  });

  it('state everything else by field, in any case of letters', () => {
    const [spec] = specs({
      'web.hosts': {
        Command: ['/bin/update hosts', "it's"],
        kind: 'persistent',
        events: ['user:deploy', 'member-join'],
        members: { name: 'web-.*', tags: { role: 'web|db' }, self: 'exclude' },
        timeout: '10s',
        queue: { limit: 5, overflow: 'drop-newest' },
        retry: { attempts: 3, backoff: '100ms', max_backoff: '2s', jitter: 0 },
        user: 'www',
        directory: '/srv',
        environment: { inherit: ['PATH'], set: { MODE: 'x' } },
        acknowledge: true,
        in_flight: 7,
      },
    });
    expect(spec).toMatchObject({
      shown: "'/bin/update hosts' 'it'\\''s'",
      filters: [{ type: 'user', name: 'deploy' }, { type: 'member-join' }],
      timeoutMs: 10_000,
      retry: { attempts: 3, backoffMs: 100, maxBackoffMs: 2000, jitter: 0 },
      user: { uid: 33 },
      environment: { inherit: ['PATH'], set: new Map([['MODE', 'x']]) },
      acknowledge: true,
      inFlight: 7,
    });
  });

  it('of kind state say when they act and what holds them back', () => {
    const [spec] = specs({
      h: {
        run: 'x',
        kind: 'state',
        guards: { min_members: 2 },
        wait: { min: '5s' },
        splay: '3s',
        resync: '1m',
      },
    });
    expect(spec?.policy).toMatchObject({
      guards: { minMembers: 2, allowEmpty: false },
      wait: { minMs: 5_000, maxMs: 10_000 },
      splayMs: 3_000,
      resyncMs: MINUTE,
    });
  });

  it('name what is wrong, its line and the nearest known word', () => {
    expect(failure('{"handlers":{\n"h":{"run":"x",\n"tiemout":"1s"}}}')).toBe(
      "Error decoding 'c.json': 1 error(s) decoding:\n\n* 'handlers.h': unknown key 'tiemout', did you mean 'timeout'? (c.json:3)",
    );
  });

  it.each([
    [{}, "'handlers.h': give either 'run' or 'command'"],
    [{ run: 'x', command: ['y'] }, "give either 'run' or 'command'"],
    [{ command: [] }, "'run' or 'command' is empty"],
    [
      { run: 'x', kind: 'sate' },
      "'handlers.h.kind' is 'sate', which is not one of classic, persistent, state, did you mean 'state'?",
    ],
    [{ run: 'x', timeout: 5 }, "'handlers.h.timeout' must be a duration such as '30s', not the number 5"],
    [{ run: 'x', timeout: '-1s' }, "'handlers.h.timeout' is -1s, but must be at least 0s"],
    [{ run: 'x', queue: { limit: 0 } }, "'handlers.h.queue.limit' is 0, but must be between 1 and 100000"],
    [
      { run: 'x', queue: { limit: 1.5 } },
      "'handlers.h.queue.limit' must be a whole number, not the number 1.5",
    ],
    [{ run: 'x', queue: { lmit: 1 } }, "'handlers.h.queue': unknown key 'lmit', did you mean 'limit'?"],
    [{ run: 'x', events: ['nope'] }, "'handlers.h': 'events' contains 'nope', which is not a valid event"],
    [{ run: 'x', members: { name: '(' } }, "'handlers.h': 'members.name' is not a valid regular expression"],
    [
      { run: 'x', members: { tags: 'web' } },
      "'handlers.h.members.tags' must be an object of strings, not a string",
    ],
    [
      { run: 'x', kind: 'state', events: ['user'] },
      "'events' requires kind classic or persistent, but this handler has kind state",
    ],
    [{ run: 'x', members: { statuses: ['left'] } }, "'members.statuses' requires kind state"],
    [{ run: 'x', kind: 'state', members: { statuses: ['dead'] } }, "'members.statuses' contains 'dead'"],
    [
      { run: 'x', guards: { min_members: 1 } },
      "'guards' requires kind state, but this handler has kind classic",
    ],
    [{ run: 'x', kind: 'state', guards: { max_removed: '200%' } }, "'guards.max_removed' is 200%"],
    [{ run: 'x', kind: 'state', wait: { min: '9s', max: '1s' } }, "'wait.max' is shorter than 'wait.min'"],
    [{ run: 'x', kind: 'state', retry: { attempts: 2 } }, "'retry.attempts' is not allowed for kind state"],
    [['run'], "'handlers.h' must be an object, not a list"],
  ])('are refused: %j', (handler, text) => {
    expect(failureOf(handler)).toContain(text);
  });

  it('have names that need no quoting anywhere', () => {
    expect(failure('{"handlers":{"a b":{"run":"x"}}}')).toContain(
      "'handlers.a b': the name of a handler must be",
    );
    expect(failure('{"handlers":{"../x":{"run":"x"}}}')).toContain('the name of a handler must be');
  });

  it('report all errors in a file at once', () => {
    const text = failureOf({ run: 1, timeout: 2, usr: 'x' });
    expect(text).toContain('3 error(s) decoding');
  });

  it('are refused for an unknown user and for asking for a secret', () => {
    expect(() => specs({ h: { run: 'x', user: 'nobody-here' } })).toThrow(
      "Invalid handler 'h': user 'nobody-here' does not exist on this system",
    );
    expect(() => specs({ h: { run: 'x', environment: { inherit: ['SERF_ENCRYPT'] } } })).toThrow(
      'environment.inherit lists the variable SERF_ENCRYPT, which contains an agent secret and is never passed to handlers',
    );
  });

  it('mean the same exactly when their fingerprints are equal', () => {
    const [a, b, c] = specs({
      a: { run: 'x', members: { self: 'only', name: 'n' } },
      b: { members: { name: 'n', self: 'only' }, run: 'x' },
      c: { run: 'x', members: { self: 'only', name: 'm' } },
    });
    expect(a?.fingerprint).toBe(b?.fingerprint);
    expect(a?.fingerprint).not.toBe(c?.fingerprint);
  });
});

it('accepts each field for exactly its kinds of handler', () => {
  const samples = { string: 'x', strings: ['user'], bool: true, int: 1, duration: '1m', block: {} };
  const accepted = {};
  for (const [field, { type }] of Object.entries(HANDLER_FIELDS)) {
    const handler = { ...(field !== 'command' && { run: 'x' }), [field]: samples[type] };
    const kinds = ['classic', 'persistent', 'state'].filter(
      (kind) => failureOf({ ...handler, kind }) === 'no error',
    );
    accepted[kinds.join()] = [...(accepted[kinds.join()] ?? []), field].sort();
  }
  expect(accepted).toEqual({
    classic: ['concurrency', 'rerun_interrupted', 'share_output'],
    persistent: ['acknowledge', 'in_flight'],
    state: ['guards', 'resync', 'settings', 'splay', 'wait'],
    'classic,persistent': ['balancer', 'catch_up', 'events', 'ignore_missed', 'queue', 'skip_stale'],
    'classic,persistent,state':
      'command directory environment kind members retry run stop_grace timeout user'.split(' '),
  });
});

it('refuses catch_up together with ignore_missed', () => {
  expect(failureOf({ run: 'x', catch_up: true, ignore_missed: true })).toContain('set only one of them');
  expect(specs({ h: { run: 'x', ignore_missed: true } })[0]?.ignoresMissed).toBe(true);
});

it('points to event_handlers if a named handler has the key module', () => {
  expect(failureOf({ module: './notify.mjs' })).toContain('declare a module as "event_handlers"');
});

it.each([
  [{ events: ['member-join', 'member-failed'] }, 5],
  [{ events: ['member-join', 'member-leave'], retry: { attempts: 1 } }, undefined],
  [{ events: ['member-leave', 'member-failed'] }, undefined],
  [{ events: ['*'] }, undefined],
])('gives the member events of the handler %j a default of %s attempts', (fields, attempts) => {
  expect(specs({ h: { run: 'true', ...fields } })[0]?.memberAttempts).toBe(attempts);
});
