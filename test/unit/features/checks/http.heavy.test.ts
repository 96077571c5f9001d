import { createServer as createHttp, type IncomingMessage } from 'node:http';
import { createServer, type Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { canonicalRequest } from '../../../../src/features/checks/probes/http-request.ts';
import { ResponseReader } from '../../../../src/features/checks/probes/http-response.ts';
import { OUTPUT_BYTES } from '../../../../src/features/checks/probes/network.ts';
import { listen, probe } from './servers.ts';

/** A server that writes to the socket itself. Returns its URL. */
async function raw(respond: (socket: Socket) => unknown): Promise<string> {
  const server = createServer((socket) => socket.on('error', () => {}).once('data', () => respond(socket)));
  return `http://127.0.0.1:${await listen(server)}/`;
}

/** A server where `/STATUS?LOCATION` redirects and every other path returns 503. */
async function redirector() {
  const requests: IncomingMessage[] = [];
  const server = createHttp((request, response) => {
    requests.push(request);
    const [, status = 503, location] = /^\/(\d+)\?(.*)/.exec(request.url ?? '') ?? [];
    response.writeHead(Number(status), location === undefined ? {} : { location }).end();
  });
  const port = await listen(server);
  return { port, url: `http://127.0.0.1:${port}`, requests };
}

describe('the status of an HTTP check', () => {
  it.each([
    [200, undefined, 'passing'],
    [302, undefined, 'passing'],
    [429, 429, 'warning'],
    [429, undefined, 'failing'],
    [503, 429, 'failing'],
  ] as const)('%i with the warning %s is %s', async (status, warning, verdict) => {
    const server = createHttp((_request, response) => response.writeHead(status).end('no database'));
    const result = await probe(`HTTP://127.0.0.1:${await listen(server)}/health`, { warning });
    expect(result).toEqual({ verdict, text: `HTTP ${status}`, output: 'no database' });
  });

  it.each([
    ['bare LF line endings', 'HTTP/1.1 200 OK\nContent-Type: text/plain\n\nup', 'up'],
    ['HTTP/1.0 and no reason phrase', 'HTTP/1.0 200\r\n\r\nup', 'up'],
    ['only a status line', 'HTTP/1.1 200 OK', ''],
    ['a leading blank line', '\r\nHTTP/1.1  200  OK\r\n\r\nup', 'up'],
    [
      'interim responses',
      'HTTP/1.1 100\r\n\r\nHTTP/1.1 103 Hints\r\nLink: x\r\n\r\nHTTP/1.1 200\r\n\r\nup',
      'up',
    ],
    ['malformed headers', 'HTTP/1.1 200 OK\r\nno colon\r\nA b: \x01\r\nContent-Length: x\r\n\r\nup', 'up'],
    ['a large header', `HTTP/1.1 200 OK\r\nX: ${'x'.repeat(200_000)}\r\n\r\nup`, 'up'],
    ['a truncated body', 'HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\nup', 'up'],
    ['excess body bytes', 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nup\r\n', 'up'],
    [
      'a malformed chunk',
      'HTTP/1.1 200\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nu\r\n1\r\np\r\nzz\r\n',
      'up',
    ],
  ])('passes on a 200 with %s, however the bytes are split', async (_what, response, output) => {
    const result = await probe(await raw((socket) => socket.end(response)));
    expect(result).toMatchObject({ verdict: 'passing', text: 'HTTP 200' });
    const reader = new ResponseReader();
    for (const byte of Buffer.from(response)) reader.push(Buffer.of(byte));
    reader.end();
    expect([reader.status, reader.body.text()]).toEqual([200, output]);
  });

  it.each([
    ['the headers never end', 'HTTP/1.1 200 OK\r\nX: '],
    ['the body never ends', 'HTTP/1.1 200 OK\r\n\r\ndata: up\n\n'],
  ])('passes without waiting for the timeout if %s', async (_what, response) => {
    const url = await raw((socket) => socket.write(response));
    expect(await probe(url, { timeoutMs: 3_600_000 })).toMatchObject({ verdict: 'passing' });
  });

  it('passes if the connection is reset after the status line', async () => {
    const url = await raw((socket) => socket.write('HTTP/1.1 200 OK\r\n', () => socket.resetAndDestroy()));
    expect(await probe(url)).toMatchObject({ verdict: 'passing' });
  });

  it('keeps only the end of a long body', async () => {
    const url = await raw((socket) => socket.write(`HTTP/1.1 200 OK\r\n\r\n${'x'.repeat(4 << 20)}`));
    expect(await probe(url)).toEqual({
      verdict: 'passing',
      text: 'HTTP 200',
      output: 'x'.repeat(OUTPUT_BYTES),
    });
  });

  it.each([
    ['the connection closed without a response', ''],
    ['the connection closed without a response', 'HTTP/1.1 100 Continue\r\n\r\n'],
    ['the response is not HTTP', 'SSH-2.0-OpenSSH\r\nHTTP/1.1 200 OK\r\n\r\n'],
    ['the response is not HTTP', 'HTTP/1.1 2000 OK\r\n\r\n'],
    ['the response headers exceed 1 MiB', 'HTTP/1.1 100 Continue\r\n\r\n'.repeat(50_000)],
    ['HTTP 101', 'HTTP/1.1 101 Switching Protocols\r\n\r\n'],
    ['HTTP 302 with an invalid Location header', 'HTTP/1.1 302\r\nLocation: http://[\r\n\r\n'],
    ['HTTP 302 redirects to a URL that is not HTTP', 'HTTP/1.1 302\r\nLocation: ftp://127.0.0.1/\r\n\r\n'],
  ])('fails with "%s"', async (text, response) => {
    expect(await probe(await raw((socket) => socket.end(response)))).toMatchObject({
      verdict: 'failing',
      text,
    });
  });

  it('fails at the timeout without a response, and stops with the agent', async () => {
    const url = await raw(() => {});
    expect(await probe(url, { timeoutMs: 20 })).toMatchObject({
      verdict: 'failing',
      text: 'no answer within 0.02s',
    });
    const agent = new AbortController();
    const result = probe(url, {}, undefined, agent.signal);
    agent.abort();
    expect(await result).toMatchObject({ text: 'cancelled because the agent is stopping' });
  });
});

describe('the request of an HTTP check', () => {
  it('has the configured method and headers, and the credentials of the URL', async () => {
    const { port, requests } = await redirector();
    const headers = new Map(Object.entries({ host: 'web.example', 'X-Key': 'k', Accept: '' }));
    await probe(`http://me:p%40ss%@127.0.0.1:${port}/a b?c#d`, { method: 'POST', headers });
    expect(requests).toMatchObject([{ method: 'POST', url: '/a%20b?c' }]);
    expect(requests[0]?.headers).toEqual({
      host: 'web.example',
      'x-key': 'k',
      'user-agent': 'reeve',
      connection: 'close',
      'content-length': '0',
      authorization: `Basic ${btoa('me:p@ss%')}`,
    });
  });

  it.each([
    ['localhost', '127.0.0.1'],
    ['localhost', '::1'],
    ['[::1]', '::1'],
  ])('reaches %s if the server listens on %s only', async (host, address) => {
    const server = createHttp((request, response) => response.end(request.headers.host));
    const authority = `${host}:${await listen(server, address)}`;
    expect(await probe(`http://${authority}/`)).toMatchObject({ verdict: 'passing', output: authority });
  });
});

describe('a redirect in an HTTP check', () => {
  it.each([
    [301, 'GET'],
    [302, 'GET'],
    [303, 'GET'],
    [307, 'POST'],
    [308, 'POST'],
  ])(
    'with status %i after a POST is followed with %s, and the final status decides',
    async (status, method) => {
      const { url, requests } = await redirector();
      const result = await probe(`${url}/${status}?a/../health/`, { method: 'POST' });
      expect(result).toMatchObject({ verdict: 'failing', text: 'HTTP 503' });
      expect(requests[1]).toMatchObject({ method, url: '/health/' });
    },
  );

  it('is followed 10 times and not 11 times', async () => {
    const { url } = await redirector();
    expect(await probe(`${url}${'/302?'.repeat(10)}/200?x`)).toMatchObject({ text: 'HTTP 200' });
    expect(await probe(`${url}${'/302?'.repeat(11)}/200?x`)).toMatchObject({
      verdict: 'failing',
      text: 'more than 10 redirects',
    });
  });

  it.each([
    ['follow_redirects is false', '/', { followRedirects: false }, 'passing'],
    ['its status is the warning', '/', { warning: 301 }, 'warning'],
    ['it leads to another host', '//localhost:PORT/', {}, 'passing'],
  ])('is not followed if %s', async (_why, location, more, verdict) => {
    const { url, port, requests } = await redirector();
    expect(await probe(`${url}/301?${location.replace('PORT', `${port}`)}`, more)).toMatchObject({ verdict });
    expect(requests).toHaveLength(1);
  });

  it('to the name in the Host header is followed at the same address', async () => {
    const { url, port } = await redirector();
    const headers = new Map([['Host', 'localhost']]);
    expect(await probe(`${url}/301?http://localhost:${port}/`, { headers })).toMatchObject({
      text: 'HTTP 503',
    });
  });

  it('keeps credentials on the same port and drops them on another port', async () => {
    const [first, second] = [await redirector(), await redirector()];
    const url = `http://me:pw@127.0.0.1:${first.port}/302?${first.url}/302?${second.url}/`;
    await probe(url, { headers: new Map([['Cookie', 'a=b']]) });
    const sent = [...first.requests, ...second.requests].map(({ headers }) => [
      headers.authorization,
      headers.cookie,
    ]);
    const credentials = [`Basic ${btoa('me:pw')}`, 'a=b'];
    expect(sent).toEqual([credentials, credentials, [undefined, undefined]]);
  });
});

describe("a redirect to the site's own name", () => {
  /** Redirects every other name to `location`, in which PORT is the server's port. */
  async function site(status: number, location = 'http://shop.test:PORT/up?a=1') {
    const requests: IncomingMessage[] = [];
    const server = createHttp((request, response) => {
      requests.push(request);
      if (request.headers.host?.startsWith('shop.test')) response.writeHead(status).end('no upstream');
      else response.writeHead(301, { location: location.replace('PORT', `${port}`) }).end();
    });
    const port = await listen(server);
    return { url: `http://user:secret@127.0.0.1:${port}/up?a=1`, requests };
  }

  it('fails if the same address answers 502 under that name, and sends it no credentials', async () => {
    const { url, requests } = await site(502);
    expect(await probe(url, { headers: new Map([['X-Key', 'secret']]) })).toEqual({
      verdict: 'failing',
      text: 'HTTP 502 for shop.test',
      output: 'no upstream',
    });
    expect(requests.map(({ headers }) => 'authorization' in headers || 'x-key' in headers)).toEqual([
      true,
      false,
    ]);
  });

  it.each([200, 302, 404])('passes if the site answers %i', async (status) => {
    expect(await probe((await site(status)).url)).toMatchObject({ verdict: 'passing' });
  });

  it.each([
    ['another path', 'http://shop.test:PORT/login?a=1', {}],
    ['another query', 'http://shop.test:PORT/up', {}],
    ['another port', 'https://shop.test/up?a=1', {}],
    ['a Host header', undefined, { headers: new Map([['Host', 'app.test']]) }],
    ['follow_redirects off', undefined, { followRedirects: false }],
  ])('is not repeated with %s', async (_what, location, options) => {
    const { url, requests } = await site(502, location);
    expect(await probe(url, options)).toMatchObject({ verdict: 'passing' });
    expect(requests).toHaveLength(1);
  });

  it('goes from port 80 to HTTPS on port 443 of the same address', () => {
    const request = { url: new URL('http://127.0.0.1/up'), method: 'GET', headers: [] };
    const repeated = canonicalRequest(request, 301, 'https://shop.test/up');
    expect([repeated?.url.href, repeated?.name]).toEqual(['https://127.0.0.1/up', 'shop.test']);
    expect(canonicalRequest(request, 301, 'https://shop.test:8443/up')).toBeUndefined();
  });
});
