import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { socketPartner } from '../../src/agent/restart/socket-partner.ts';
import { folderOfTest } from '../support/folder.ts';

/** Any code point, with a bias to those that some reader treats specially, and to unpaired surrogates. */
const character = fc.oneof(
  fc.string({ unit: 'binary', minLength: 1, maxLength: 1 }),
  fc.constantFrom('\n', '\r', '\0', '\u0085', '\u2028', '\u2029', '\ufeff', '\\', '"', '\ud800', '\udcff'),
);
const text = fc.string({ unit: character });
const message = fc.dictionary(text, fc.array(text), { noNullPrototype: true });

async function socketPair() {
  const path = join(folderOfTest(), 's');
  const server = createServer().listen(path);
  const client = connect(path);
  const [accepted] = await once(server, 'connection');
  onTestFinished(() => {
    client.destroy();
    accepted.destroy();
    server.close();
  });
  return [client, accepted];
}

it('carries any text between the processes of a restart', async () => {
  const [sender, receiver] = (await socketPair()).map(socketPartner);
  await fc.assert(
    fc.asyncProperty(message, async (sent) => {
      sender.send(sent);
      expect(await receiver.receive()).toEqual(sent);
    }),
  );
});

it('reads any text from 3.0.0, which does not escape U+2028', async () => {
  const [sender, socket] = await socketPair();
  const receiver = socketPartner(socket);
  await fc.assert(
    fc.asyncProperty(message, async (sent) => {
      sender.write(`${JSON.stringify(sent)}\n`);
      expect(await receiver.receive()).toEqual(sent);
    }),
  );
});

it('sends any text to 3.0.0, which reads with readline', async () => {
  const [socket, input] = await socketPair();
  const sender = socketPartner(socket);
  const lines = createInterface({ input })[Symbol.asyncIterator]();
  await fc.assert(
    fc.asyncProperty(message, async (sent) => {
      sender.send(sent);
      expect(JSON.parse((await lines.next()).value)).toEqual(sent);
    }),
  );
});

it('does not quote a message that was cut off, because it contains the keys', async () => {
  const [sender, socket] = await socketPair();
  sender.end('{"key":secret');
  await expect(socketPartner(socket).receive()).rejects.toThrow(/: its message is incomplete$/);
});
