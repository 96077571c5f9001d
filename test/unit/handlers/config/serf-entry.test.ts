import { describe, expect, test } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import { parseSerfEntry } from '../../../../src/handlers/config/serf-entry.ts';

describe('parseSerfEntry', () => {
  test.each([
    ['script.sh', 'script', [{ type: '*' }], 'script.sh'],
    ['=script.sh', 'script', [{ type: '*' }], 'script.sh'],
    ['member-join=', 'script', [{ type: 'member-join' }], ''],
    ['*=ENV=1 cmd', 'script', [{ type: '*' }], 'ENV=1 cmd'],
    ['member-join=A,member-failed=B', 'script', [{ type: 'member-join' }], 'A,member-failed=B'],
    ['module=./x.js', 'module', [{ type: '*' }], './x.js'],
    ['user:n,module=./x.js', 'module', [{ type: 'user', name: 'n' }], './x.js'],
  ])('reads %j', (text, kind, filters, command) => {
    expect(parseSerfEntry(text)).toEqual({ text, kind, filters, command });
  });

  test.each([
    [
      'bogus=x',
      "Invalid event script: Event 'bogus' invoking 'x'; did you mean 'user:bogus' or 'query:bogus'?",
    ],
    ['foo,bar=', "Invalid event script: Event 'foo' invoking ''; did you mean 'user:foo' or 'query:foo'?"],
    [
      'foo,user:blah,bar,query:tubez=x',
      "Invalid event script: Event 'foo' invoking 'x'; did you mean 'user:foo' or 'query:foo'?",
    ],
    ['member-join,=x', "Invalid event script: Event '' invoking 'x'"],
    ['ENV=1 cmd', "Invalid event script: Event 'ENV' invoking '...'"],
    [
      'curl https://host/secret?key=secret',
      "Invalid event script: Event 'curl ...' invoking '...'; if the command contains '=', start the entry with '*='",
    ],
  ])("rejects %j with Serf's error message", (text, message) => {
    expect(() => parseSerfEntry(text)).toThrow(new CodedError('ERR_HANDLER_SPEC', message));
  });
});
