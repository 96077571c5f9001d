import { expect, it } from 'vitest';
import {
  blockLines,
  operatorLines,
  ownerAt,
  staticLines,
} from '../../../../../src/features/render/adopted/lines.ts';
import { isLate, isListedIn, isNamed, serverOf } from '../../../../../src/features/render/adopted/servers.ts';
import { member } from '../../../events/samples.ts';

const varsOf = (more = {}) => new Map(Object.entries({ port: '80', ...more }));

it('reads static lines only from the section that contains the block', () => {
  const names = (before: string) =>
    staticLines({ before, inside: '', after: 'backend z\n server z z:80\n' }, varsOf()).map(
      ({ name }) => name,
    );
  expect(names('backend x\n server x x:80\nbackend y\n server y y:80\n')).toEqual(['y']);
  expect(names('global\n')).toEqual([]);
});

it.each([
  ['# BEGIN reeve lb\n', 'lb'],
  ['# BEGIN reeve a\n# END reeve a\n \t# BEGIN reeve lb  \r\n', 'lb'],
  ['# BEGIN reeve lb\n# END reeve lb\n', undefined],
  ['# # BEGIN reeve lb\n', undefined],
  ['# BEGIN reeve markers here\n', undefined],
])('the line after %j belongs to the renderer %s', (before, owner) => {
  expect(ownerAt(`${before}server\n# END reeve lb\n`, before.length)).toBe(owner);
});

it('keeps an unmatched line with its indentation until its host gets an agent', () => {
  const file = {
    before: 'backend app\n server fixed 10.0.0.8:80\n',
    inside: 'server old 10.0.0.1:80\nserver departed 10.0.0.9:80\n',
    after: '',
  };
  const vars = varsOf({ unmatched: '10.0.0.1:80', indent: '\t' });
  expect(operatorLines(file, vars, [])).toEqual({ others: 'fixed old', kept: '\tserver old 10.0.0.1:80\n' });
  expect(operatorLines(file, vars, [member('a')])).toEqual({ others: 'fixed', kept: '' });
});

it.each([
  ['server 10.0.0.1:80;', '10.0.0.1:80'],
  ['', ''],
])('an upstream with the static lines %j skips the members at %j', (line, others) => {
  const file = { before: `upstream app {\n${line}\n`, inside: '', after: '}' };
  expect(operatorLines(file, varsOf({ upstream: 'app' }), [member('a')])).toEqual({ others, kept: '' });
});

it('takes the port and the weight from the tags or the service instance', () => {
  const tagged = member('a', { tags: new Map(Object.entries({ port: '81', weight: '5' })) });
  const instance = { id: 'web', name: 'web', node: 'a', address: '10.0.0.1', port: 0, weight: 1 };
  const second = { ...instance, id: 'web2', port: 82, weight: 3 };
  expect([tagged, { ...tagged, instance }, { ...tagged, instance: second }].map(serverOf)).toMatchObject([
    { name: 'a', port: '81', weight: '5' },
    { name: 'a', port: undefined, weight: undefined },
    { name: 'a:web2', port: '82', weight: '3' },
  ]);
});

it('ignores the domain of a name only if the host name has no known address', () => {
  expect([[], ['10.0.0.9']].map((addresses) => isNamed('Web.example', 'web', addresses))).toEqual([
    true,
    false,
  ]);
});

it('finds a static line by the lower-case name of its member', () => {
  expect(isListedIn(new Set(['web:80']), serverOf(member('Web')), '80')).toBe(true);
});

it('does not adopt a line later if the operator left its endpoint static', () => {
  const [line] = blockLines('server old 10.0.0.1:80', varsOf());
  const late = (settled: string) => isLate(line, serverOf(member('a')), varsOf({ resolved: '', settled }));
  expect(['10.0.0.1:80', '10.0.0.2:80'].map(late)).toEqual([false, true]);
});
