import { describe, expect, it } from 'vitest';
import type { ServiceDefinition } from '../../../../src/api/services.ts';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import { AgentTags } from '../../../../src/feature-api/agent-tags.ts';
import { LocalServices } from '../../../../src/feature-api/local-services.ts';
import { listedInstances } from '../../../../src/features/dns/core/view.ts';
import { listedInstances as instancesFromJson } from '../../../../src/features/render/template/listed-instances.ts';
import { decodeDocument, encodeDocument } from '../../../../src/runtime/catalog/document.ts';
import { buildInstances, NO_SERVICES } from '../../../../src/runtime/catalog/instances.ts';
import { announcementOf } from '../../../../src/runtime/catalog/tag.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { select, viewFilter } from '../../../../src/view-policy/view.ts';
import { definition } from '../../../support/services.ts';
import { facts, member, scheduler, step } from '../../view-policy/samples.ts';

const NEVER_PASSED = { health: 'failing', 'reeve.never_passed': '1' };

function announce(definitions: readonly ServiceDefinition[], neverPassed: readonly string[]) {
  const tags = new AgentTags({ tags: new Map(), protocolVersion: 5, clock: SYSTEM_CLOCK, warn: () => {} });
  new LocalServices(tags).publish(
    definitions.map((one) => ({
      definition: one,
      health: 'failing',
      hasNeverPassed: neverPassed.includes(one.id),
    })),
  );
  const host = () => member('a', 'alive', Object.fromEntries(tags.current));
  const statement = () => ({ ...NO_SERVICES, ...encodeDocument(definitions), ...announcementOf(host()) });
  return { tags, listed: () => listedInstances(buildInstances(host(), statement())).map(({ id }) => id) };
}

const sourceOf = (list: readonly object[]) => instancesFromJson(list, (why) => new Error(why) as never);

describe('the fallback to failing instances', () => {
  it('omits from DNS the instances that never passed or have no fallback', () => {
    const definitions = [...'abcdefgh'].map((id) => definition(id, { fallback: id !== 'c' }));
    const { tags, listed } = announce(definitions, ['a', 'f', 'h']);
    expect(listed()).toEqual(['b', 'd', 'e', 'g']);
    // The pattern with which older agents read the tag.
    expect(tags.current.get('reeve.services')).toMatch(/^[\w-]{22}\.[\w-]{1,43}(?:\.|$)/);
  });

  it('gives up its mark when other tags need the room', async () => {
    const { tags, listed } = announce([definition('a')], ['a']);
    await tags.update(new Map([['big', 'x'.repeat(463)]]), []);
    expect([listed(), tags.lacksRoomFor('reeve.services')]).toEqual([['a'], true]);
    await tags.update(new Map(), ['big']);
    expect([listed(), tags.lacksRoomFor('reeve.services')]).toEqual([[], false]);
  });

  it('omits a member and its role if a check of the host never passed', () => {
    const hosts = [
      member('a', 'alive', { role: 'db', health: 'failing' }),
      member('b', 'alive', { role: 'db', ...NEVER_PASSED }),
    ];
    const instances = hosts.flatMap((host) => buildInstances(host, NO_SERVICES));
    expect(listedInstances(instances).map(({ node }) => node)).toEqual(['a']);
    const { members } = select(hosts, viewFilter({ service: 'in' }, { trust_checks: true }), 'a');
    expect(members.map(({ name }) => name)).toEqual(['a']);
  });

  it.each([
    [{}, ['a/db']],
    [{ fallback: false }, []],
  ])('renders a failing primary with %j and a replica as %j', (more, expected) => {
    const seen = (status: string) => {
      const replica = { node: 'b', name: 'db', port: 1, status: 'failing', never_passed: true };
      const source = sourceOf([{ node: 'a', name: 'db', port: 1, status, ...more }, replica]);
      return facts('me a b', { services: { ...source, pending: () => [] } });
    };
    const renderer = scheduler({ filter: viewFilter({ provides: 'db' }) });
    expect(step(renderer, 0, seen('passing'))).toEqual(['a/db']);
    expect(step(renderer, 1, seen('failing'))).toEqual(expected);
  });

  it.each([
    [true, ['a/db', 'b/db']],
    [false, ['b/db']],
  ])('renders a dead primary with fallback %j next to its successor as %j', (fallback, expected) => {
    const seen = (members: string, status: string) => {
      const db = { name: 'db', port: 1, fallback };
      const source = sourceOf([
        { ...db, node: 'a' },
        { ...db, node: 'b', status },
      ]);
      return facts(members, { services: { ...source, pending: () => [] } });
    };
    const renderer = scheduler({ filter: viewFilter({ provides: 'db' }) }, { requireQuorum: 1 });
    expect(step(renderer, 0, seen('me a b', 'failing'))).toEqual(['a/db']);
    expect(step(renderer, 1, seen('me -a b', 'passing'))).toEqual(expected);
  });
});

it.each(['0.0.0.0', '::', '::0', '0:0:0:0:0:0:0:0', '::ffff:0.0.0.0', '::ffff:0:0', '::0.0.0.0'])(
  "reads the service address %s as the member's address",
  (address) => {
    const services = [definition('api', { address })];
    const plain = encodeDocument([definition('api')]);
    expect(encodeDocument(services).digest).toBe(plain.digest);
    expect(decodeDocument(bytesOfText(JSON.stringify({ services }))).definitions).toEqual(plain.definitions);
  },
);
