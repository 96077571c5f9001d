import { describe, expect, it } from 'vitest';
import { excerpt } from '../../../../src/agent/config/read/diagnostic.ts';
import { shownValue } from '../../../../src/agent/config/shown.ts';
import { checkSpecs, checkTheirTags } from '../../../../src/features/checks/config.ts';
import { decodeConfig } from '../../../support/decode-config.ts';

const SOURCES = { host: { user: () => undefined }, timeoutMs: 300_000 };

function specsOf(checks: object) {
  const [entry] = decodeConfig('agent.json', JSON.stringify({ checks }));
  return checkSpecs(entry?.value as Parameters<typeof checkSpecs>[0], SOURCES);
}

describe('checks in a configuration', () => {
  it('have their defaults, and a program where they run one', () => {
    const [web, disk] = specsOf({
      web: { http: 'http://127.0.0.1/' },
      disk: { run: 'df /', tag: 'disk=ok' },
    });
    expect(web).toMatchObject({
      program: undefined,
      spec: {
        kind: 'http',
        target: 'http://127.0.0.1/',
        intervalMs: 10_000,
        timeoutMs: 5_000,
        tag: { name: 'health', word: undefined },
      },
    });
    expect(disk).toMatchObject({
      program: { name: 'disk', command: ['/bin/sh', '-c', 'df /'], timeoutMs: 5_000 },
      spec: { kind: 'command', tag: { name: 'disk', word: 'ok' } },
    });
  });

  it.each([
    [{}, 'set exactly one of http, tcp, unit, run and command'],
    [{ http: 'http://a/', tcp: 'a:1' }, 'not http and tcp'],
    [{ http: '127.0.0.1:80' }, 'use a full URL'],
    [{ http: 'htp://me:pw@a/' }, "'http' is 'htp://***@a/'"],
    [{ http: 'http://a/', method: 'GET /' }, 'write an HTTP method'],
    [{ http: 'http://a/', headers: { 'X: y': '' } }, 'invalid header name'],
    [{ http: 'http://a/', headers: { X: 'a\r\nY: b' } }, "header 'X' contains a line break"],
    [{ http: 'https://a/', tls_server_name: 'a:443' }, 'without a scheme or port'],
    [{ tcp: 'a:1', ca_file: '/ca.pem' }, "'ca_file' applies only to checks with 'http'"],
    [{ tcp: '5432' }, 'write it like 127.0.0.1:5432'],
    [{ tcp: ':5432' }, 'write it like 127.0.0.1:5432'],
    [{ unit: 'my unit' }, 'not a valid systemd unit name'],
    [{ run: ' ' }, "'run' is empty"],
    [{ unit: 'a.service', user: 'www' }, "'user' applies only to checks with 'run' or 'command'"],
    [{ tcp: 'a:1', warning: 1 }, "'tcp' and 'unit' checks do not have"],
    [{ tcp: 'a:1', tag: 'a b' }, 'write a name, or name=value'],
    [{ tcp: 'a:1', tag: 'maint' }, 'is reserved by the agent'],
    [{ tcp: 'a:1', tag: 'duty.x' }, 'is reserved by the agent'],
    [{ tcp: 'a:1', tag: 'health=ok' }, 'use a different tag name'],
    [{ tcp: 'a:1', interval: '10ms' }, 'must be at least 1s'],
    [{ tcp: 'a:1', intervall: '10s' }, "did you mean 'interval'?"],
  ])('%j is explained', (check, text) => {
    expect(() => specsOf({ one: check })).toThrow(text);
  });

  it('may share a tag, but not with different values, nor with the key tags', () => {
    expect(() => specsOf({ a: { tcp: 'a:1', tag: 's3=up' }, b: { tcp: 'b:1', tag: 's3=ready' } })).toThrow(
      "Checks 'a' and 'b' set the tag 's3' to different values",
    );
    const checks = specsOf({ a: { tcp: 'a:1' } });
    expect(() => checkTheirTags(checks, new Map([['health', 'x']]), 5)).toThrow(
      "set by 'tags' and by check 'a'",
    );
    expect(() => checkTheirTags(checks, new Map([['big', 'x'.repeat(495)]]), 5)).toThrow(
      "The checks' tags would exceed this node's tag size limit",
    );
    expect(() => checkTheirTags(checks, new Map([['role', 'web']]), 5)).not.toThrow();
  });

  it('are limited to 256, which fit into the tags if they share one', () => {
    const many = (length: number) =>
      Object.fromEntries(Array.from({ length }, (_, i) => [`c${i}`, { tcp: 'a:1' }]));
    expect(() => checkTheirTags(specsOf(many(256)), new Map(), 5)).not.toThrow();
    expect(() => specsOf(many(257))).toThrow('There are 257 checks, but the limit is 256');
  });

  it('pass credentials to the probe, and mask them in the target, in config show and in excerpts', () => {
    const web = { http: 'http://me:hunter2@a/', method: 'head', headers: { 'X-Signature': 'hunter2' } };
    expect(specsOf({ web })[0]?.spec).toMatchObject({
      target: 'http://me:***@a/',
      http: { url: web.http, method: 'HEAD', headers: new Map([['X-Signature', 'hunter2']]) },
    });
    const json = JSON.stringify({ checks: { web } });
    const [entry] = decodeConfig('agent.json', json);
    expect(shownValue('checks', entry?.value ?? '')).toEqual({
      web: { http: 'http://me:***@a/', method: 'head', headers: { 'X-Signature': '***' } },
    });
    const yaml = `http: ${web.http}\nheaders:\n  X-Signature: hunter2`;
    for (const [path, text, line] of [
      ['a.json', json, 1],
      ['a.yaml', yaml, 3],
    ] as const) {
      const shown = excerpt(text, { path, line, column: 1, length: 1 }, 1_000).join('\n');
      expect(shown).toContain('headers');
      expect(shown).not.toContain('hunter2');
    }
  });
});
