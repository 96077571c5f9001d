import { expect, it } from 'vitest';
import type { ConfigValues } from '../../../../src/agent/config/table/table.ts';
import { httpConfig } from '../../../../src/agent/config/validate/http.ts';
import { rpcPort } from '../../../../src/agent/start/rpc-server.ts';

it('listens on 127.0.0.1 if rpc_addr is localhost', () => {
  expect(rpcPort('localhost:7373')).toEqual({ host: '127.0.0.1', port: 7373 });
});

it.each(['http_addr', 'consul_addr'] as const)('listens on 127.0.0.1 if %s is localhost', async (key) => {
  const values = { [key]: 'localhost:8000', http_token_file: '' } as ConfigValues;
  expect(await httpConfig(values, key)).toMatchObject({ host: '127.0.0.1', port: 8000 });
});
