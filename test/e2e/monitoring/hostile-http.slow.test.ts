import { connect as open, type Socket } from 'node:net';
import { afterAll, describe, expect, it } from 'vitest';
import { connect, startAgent, statuses, stopAll, usage } from '../../bench/fleet.ts';
import { hostileConnections } from '../../fuzz/hostile.ts';
import { until } from '../../support/until.ts';

/** Rounds, of which the first half warms the heap. */
const ROUNDS = 4;
/** In each round. */
const REQUESTS = 20_000 / ROUNDS;
/** As many as the server has places. */
const SLOW = 256;
const HEAP_MIB = 96;
const GROWTH_MIB = 60;
const ANSWER_TIMEOUT_MS = 5_000;

afterAll(stopAll);

describe('the HTTP server under hostile requests', () => {
  it('keeps serving other clients, with bounded memory', { timeout: 900_000 }, async () => {
    const ip = '127.92.0.1';
    const flags = ['-profile=local', '-log-level=err', `-http-addr=${ip}:7470`, '-tag=role=web'];
    const one = startAgent('reeve', 'one', ip, flags, [`--max-old-space-size=${HEAP_MIB}`]);
    const answers = async (): Promise<boolean> => {
      const answer = await fetch(`http://${ip}:7470/v1/members`, {
        signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS),
      });
      return answer.status === 200 && (await answer.text()).includes('"role":"web"');
    };
    await until('it answers', answers, { limitMs: 20_000, pollMs: 100 });
    const slow: Socket[] = [];
    // They hold their places with half a request, and send another header now and then.
    const drip = setInterval(() => {
      for (const socket of slow) if (socket.writable) socket.write('X: y\r\n');
      while (slow.filter((socket) => !socket.destroyed).length < SLOW) {
        const socket = open({ port: 7470, host: ip, localAddress: `127.202.${slow.length % 200}.1` });
        socket.on('error', () => undefined);
        socket.write('GET /v1/members HTTP/1.1\r\n');
        slow.push(socket);
      }
    }, 500);
    try {
      let warm = 0;
      for (let round = 1; round <= ROUNDS; round += 1) {
        await hostileConnections({ ip, port: 7470, kind: 'http' }, REQUESTS, round);
        expect(await answers()).toBe(true);
        if (round === ROUNDS / 2) warm = usage(one.pid).residentMiB;
      }
      const now = usage(one.pid).residentMiB;
      process.stdout.write(
        `resident ${warm.toFixed(0)} MiB after half of them, ${now.toFixed(0)} MiB at the end\n`,
      );
      expect(now - warm).toBeLessThan(GROWTH_MIB);
    } finally {
      clearInterval(drip);
      for (const socket of slow) socket.destroy();
    }
    expect(one.process.exitCode, one.output).toBeNull();
    expect((await statuses(one)).get('one')).toBe('alive');
    await using client = await connect(one);
    const drops = (await client.stats()).get('drops');
    process.stdout.write(`drops by reason: ${JSON.stringify(Object.fromEntries(drops ?? []))}\n`);
    expect(Number(drops?.get('http-host'))).toBeGreaterThan((ROUNDS * REQUESTS) / 100);
  });
});
