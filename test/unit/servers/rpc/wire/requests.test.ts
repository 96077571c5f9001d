import { expect, it } from 'vitest';
import { OPERATIONS } from '../../../../../src/api/operations.ts';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import { readRequest, requestBody } from '../../../../../src/servers/rpc/wire/requests.ts';
import { HOST, rig } from '../harness.ts';

const maint = OPERATIONS['maint-set'].request;

it('writes the released wire names in byte order, and rounds a duration up', () => {
  const body = requestBody(maint, { on: true, reason: 'disk', by: 'anna', forMs: 1.5 });
  expect(JSON.stringify(body)).toBe('{"By":"anna","ForMs":2,"On":true,"Reason":"disk"}');
  expect(requestBody(OPERATIONS.maint.request, {})).toBeUndefined();
});

it('gives a missing field its zero value, and leaves out an optional field that is zero', () => {
  expect(readRequest(maint, new Map([['On', 1]]))).toEqual({ on: true, reason: '', by: '', forMs: 0 });
  const body = new Map(Object.entries({ Limit: 0, Node: '', Types: [], After: 3, Unknown: 1 }));
  expect(readRequest(OPERATIONS.history.request, body)).toStrictEqual({ after: 3 });
});

it('names a field of the wrong type by its wire name', () => {
  expect(() => readRequest(maint, new Map([['ForMs', 'soon']]))).toThrow(
    'ForMs must be an integer, got text',
  );
});

it('delivers the same request from call and from ask, and refuses other commands in call', async () => {
  await using server = await rig({ listeners: [{ host: HOST, port: 0 }] });
  await using client = await RpcClient.connect({ address: server.address });
  const request = { on: true, reason: 'caf\udce9', by: '', forMs: 2 ** 33 };
  await client.call('maint-set', request);
  await client.ask('maint-set', { On: true, ForMs: 5 });
  for (const name of ['leave', 'member-list']) {
    await expect(client.call(name as 'health')).rejects.toMatchObject({ code: 'ERR_ARGUMENT' });
  }
  expect(server.backend.calls).toEqual([
    ['maint-set', request],
    ['maint-set', { ...request, reason: '', forMs: 5 }],
  ]);
});
