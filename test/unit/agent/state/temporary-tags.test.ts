import { expect, it } from 'vitest';
import { TEMPORARY_TAGS_FILE, TemporaryTags } from '../../../../src/agent/state/temporary-tags.ts';
import { virtualHost } from '../../../support/platform.ts';

const mapOf = (tags: object) => new Map(Object.entries(tags));

/** An agent with the configured tag `role=web`, whose application has then set these tags. */
async function running(given: object = { role: 'web', ready: 'yes' }) {
  const host = virtualHost();
  const start = async ({
    boot = 'first',
    configured = { role: 'web' } as object,
    inherited = undefined,
  } = {}) => {
    const { stores } = host.spawn({ inherited });
    const config = { tags: mapOf(configured), allTags: mapOf(configured), values: { protocol: 5 } };
    const warn = (text: string) => host.warnings.push(text);
    const temporary = new TemporaryTags({ stores, boot, config: () => config, warn }, config.tags);
    await host.pass(1_000);
    return { temporary, stores, tags: Object.fromEntries(temporary.tags) };
  };
  const hasFile = () => host.disk.files.has(TEMPORARY_TAGS_FILE);
  const { temporary } = await start();
  await host.finish(temporary.set(mapOf(given)));
  return { ...host, temporary, start, hasFile };
}

it.each([{ role: 'web', ready: 'yes' }, { role: 'spare' }, {}])(
  'keeps %j through two crashes',
  async (given) => {
    const { start } = await running(given);
    expect([(await start()).tags, (await start()).tags]).toEqual([given, given]);
  },
);

it('has no file while the tags are the configured ones', async () => {
  const { temporary, finish, hasFile } = await running({ role: 'web' });
  expect(hasFile()).toBe(false);
  await finish(temporary.set(mapOf({ role: 'db' })));
  expect(hasFile()).toBe(true);
  await finish(temporary.set(mapOf({ role: 'web' })));
  expect(hasFile()).toBe(false);
});

it('ends the tags at a stop, even if one is set during that stop', async () => {
  const { temporary, finish, start } = await running();
  temporary.end();
  await finish(temporary.set(mapOf({ late: 'yes' })));
  expect((await start()).tags).toEqual({ role: 'web' });
});

it('ends the tags at a boot, and deletes the file', async () => {
  const { start, hasFile } = await running();
  expect([(await start({ boot: 'second' })).tags, hasFile()]).toEqual([{ role: 'web' }, false]);
});

it('lets an edit of the configuration win', async () => {
  const { start } = await running({ role: 'spare', ready: 'yes' });
  expect((await start({ configured: { role: 'db' } })).tags).toEqual({ role: 'db', ready: 'yes' });
});

it('ignores the file after a planned restart, which passes on newer tags', async () => {
  const { start, hasFile } = await running();
  expect([(await start({ inherited: {} })).tags, hasFile()]).toEqual([{ role: 'web' }, false]);
});

it('starts with the configured tags if the temporary ones no longer fit', async () => {
  const { start, warnings } = await running({ role: 'web', a: 'x'.repeat(300) });
  const configured = { b: 'x'.repeat(300) };
  expect((await start({ configured })).tags).toEqual(configured);
  expect(warnings).toEqual([expect.stringContaining('do not fit')]);
});
