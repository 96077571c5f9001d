import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { CONFIG_KEYS, type ConfigValues, specOf } from '../../../../../src/agent/config/table/table.ts';
import { httpConfig } from '../../../../../src/agent/config/validate/http.ts';
import { folderOfFile } from '../../../../support/folder.ts';

const folder = folderOfFile();
const DEFAULTS = Object.fromEntries(
  CONFIG_KEYS.map((key) => [key, specOf(key).default]),
) as unknown as ConfigValues;

const settings = (http_addr: string, http_token_file = '') =>
  httpConfig({ ...DEFAULTS, http_addr, http_token_file });

function tokenFile(mode: number, token = 's3cret'): string {
  const path = join(folder, `token-${mode.toString(8)}`);
  writeFileSync(path, `${token}\n`);
  chmodSync(path, mode);
  return path;
}

describe('the HTTP server', () => {
  it.each(['', 'none'])('is off with %j', async (address) => {
    expect(await settings(address)).toBeUndefined();
  });

  it.each(['127.0.0.1:7470', '127.9.9.9:7470', '[::1]:7470', 'localhost:7470'])(
    'needs no token at %s',
    async (address) => {
      expect(await settings(address)).toMatchObject({ port: 7470, token: '' });
    },
  );

  it.each(['0.0.0.0:7470', ':7470', '10.0.0.1:7470', '[::]:7470', 'db1:7470', '127.0.0.1.example:7470'])(
    'needs a token at %s, which other hosts can reach',
    async (address) => {
      await expect(settings(address)).rejects.toThrow(
        /an access token is required\. Set http_token_file .*, or listen on 127\.0\.0\.1:7470$/,
      );
      expect(await settings(address, tokenFile(0o600))).toMatchObject({ port: 7470, token: 's3cret' });
    },
  );

  it('takes no token that every user can read', async () => {
    await expect(settings('0.0.0.0:7470', tokenFile(0o644))).rejects.toThrow('Invalid http_token_file: ');
  });

  it.each(['Bearer s3cret', 'a\tb', '“s3cret”', 'пароль', 'a\u0007'])(
    'refuses the token %j, which no client can send',
    async (token) => {
      await expect(settings('127.0.0.1:7470', tokenFile(0o600, token))).rejects.toThrow(
        'no HTTP client can send it',
      );
    },
  );

  it.each(['a+/=~!"', 'clé'])('accepts the token %j', async (token) => {
    expect(await settings('127.0.0.1:7470', tokenFile(0o600, token))).toMatchObject({ token });
  });

  it.each(['7470', '127.0.0.1', '127.0.0.1:x', '::1:7470'])('cannot listen at %s', async (address) => {
    await expect(settings(address)).rejects.toThrow('write it like 127.0.0.1:7470');
  });
});
