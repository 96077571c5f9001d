import { describe, expect, it, vi } from 'vitest';
import type { JobPlan, JobRequest } from '../../../../../src/api/jobs.ts';
import type { CoordinatorHost } from '../../../../../src/features/jobs/coordinator/host.ts';
import { Locator } from '../../../../../src/features/jobs/coordinator/locator.ts';
import { CoordinatorService } from '../../../../../src/features/jobs/coordinator/service.ts';
import { sha256Hex } from '../../../../../src/wire/digest.ts';
import { member } from '../../../../support/member.ts';
import { virtualHost } from '../../../../support/platform.ts';

const ID = '20261226-060102-k3x9qa';
const INPUT = Buffer.from('v42');

/** Returns a request to start a run. Its targets are not members, so the run fails at once. */
function startRequest(more: Partial<JobRequest> = {}) {
  const request = {
    id: ID,
    job: 'deploy',
    args: [],
    inputDigest: sha256Hex(INPUT),
    targets: ['web1'],
    round: 1,
  };
  const plan: JobPlan = {
    request: { ...request, expires: '2026-12-26T07:00:00.000Z', ...more },
    rollout: { batch: 0, drainTimeoutMs: 0 },
    by: 'root',
  };
  return { plan: JSON.stringify(plan), input: INPUT.toString('base64') };
}

/** Returns three members without jobs. `a` has the disk, `b` keeps its files in memory, and `bare` has no state directory. */
function cluster() {
  const host = virtualHost();
  const names = ['a', 'b', 'bare'] as const;
  const serviceOf = (self: string): CoordinatorService => {
    const ask = async (to: (typeof names)[number], topic: string, message: never): Promise<unknown> => {
      if (topic === 'job-status') return services[to].answerStatus(message);
      if (topic === 'job-input') return services[to].answerInput(message);
      if (topic === 'job-report') services[to].answerReport(self, message);
      return { state: { revision: 0 } };
    };
    const { stores, clock, random } = host.spawn({ hasDirectory: self === 'a' });
    return new CoordinatorService({
      self,
      files: self === 'bare' ? undefined : stores.files,
      clock,
      random,
      requests: { ask },
      services: { version: 1, onChange: () => () => {} },
      members: () => names.map((name) => member(name, { agent: 'reeve' })),
      record: () => {},
      promote: async () => {},
    } as unknown as CoordinatorHost);
  };
  const services = { a: serviceOf('a'), b: serviceOf('b'), bare: serviceOf('bare') };
  return { ...host, ...services };
}

describe('starting a run', () => {
  it('requires a state directory', async () => {
    await expect(cluster().bare.start(startRequest())).rejects.toThrow('no state_dir');
  });

  it.each<[Partial<JobRequest>, string]>([
    [{ id: '../../etc/passwd' }, 'not a run ID'],
    [{ targets: [] }, 'no targets'],
    [{ targets: ['web1', 'web1'] }, 'listed twice'],
    [{ inputDigest: '00' }, 'does not match'],
  ])('rejects a plan with %j', async (more, message) => {
    await expect(cluster().a.start(startRequest(more))).rejects.toThrow(message);
  });

  it('accepts the same request twice, but no other request with the same ID', async () => {
    const { a, finish } = cluster();
    const status = await finish(a.start(startRequest()));
    expect(await finish(a.start(startRequest()))).toEqual(status);
    await expect(a.start(startRequest({ args: ['v43'] }))).rejects.toThrow('already exists');
  });

  it('fails on a full disk, and leaves nothing that a retried write could bring back', async () => {
    const { a, disk, finish, pass } = cluster();
    disk.isFull = true;
    await expect(finish(a.start(startRequest()))).rejects.toMatchObject({ code: 'ERR_JOB_STATE_DIR' });
    disk.isFull = false;
    await pass(10_000);
    expect([a.own.summaries(), disk.files.size]).toEqual([[], 0]);
  });

  it('reports a slow disk on every member, until the run is saved', async () => {
    const { a, bare, disk, finish, pass } = cluster();
    const notes = async () => (await finish(bare.status({ id: ID, version: 0, waitMs: 0 }))).notes;
    disk.syncMs = 3_000;
    expect((await finish(a.start(startRequest()))).notes).toEqual([
      expect.stringContaining('The job starts when'),
    ]);
    await pass(3_500);
    expect(await notes()).toEqual([expect.stringContaining('not on disk yet')]);
    await pass(10_000);
    expect(await notes()).toEqual([]);
  });
});

describe('a run that only its coordinator knows', () => {
  it('has the same status on any member, even if the targets fill several replies', async () => {
    const { a, bare, finish } = cluster();
    const targets = Array.from({ length: 2_001 }, (_, at) => `web${at}`);
    const status = await finish(a.start(startRequest({ targets })));
    await expect(bare.publicStatus(ID)).rejects.toMatchObject({ code: 'ERR_JOB_UNKNOWN' });
    expect(await finish(bare.status({ id: ID, version: 0, waitMs: 0 }))).toEqual(status);
  });

  it('names a limited number of omitted members on any member, also after a resume', async () => {
    const { a, b, bare, finish } = cluster();
    const names = Array.from({ length: 101 }, (_, at) => `db${at}`);
    const omitted = { nodes: names.slice(0, 100), total: 101 };
    const { plan } = startRequest();
    expect(await finish(a.start({ ...startRequest(), omitted: names }))).toMatchObject({ omitted });
    expect(await finish(bare.status({ id: ID, version: 0, waitMs: 0 }))).toMatchObject({ omitted });
    expect(await finish(b.resume({ plan, force: false }))).toMatchObject({ coordinator: 'b', omitted });
  });

  it('is looked up once per second for HTTP clients, whichever other IDs they ask for', async () => {
    const { a, finish, pass } = cluster();
    await finish(a.start(startRequest()));
    using locate = vi.spyOn(Locator.prototype, 'locate');
    const lookups = () => locate.mock.calls.filter(([id]) => id === ID).length;
    const others = Array.from({ length: 20 }, (_, at) => `other${at}`);
    await Promise.allSettled([ID, ...others, ID].map((id) => a.publicStatus(id)));
    expect(lookups()).toBe(1);
    await pass(1_100);
    await a.publicStatus(ID);
    expect(lookups()).toBe(2);
  });

  it('can be resumed on another member, which keeps the first coordinator informed', async () => {
    const { a, b, finish, pass } = cluster();
    const { plan } = startRequest();
    await finish(a.start(startRequest()));
    for (const epoch of [2, 3]) {
      await finish(b.resume({ plan, force: false }));
      await pass(100);
      expect(a.own.find(ID)?.term.epoch).toBe(epoch);
    }
    expect(a.own.summaries()).toMatchObject([
      { coordinator: 'b', state: 'failed', counts: { unreachable: 1 } },
    ]);
  });

  it.each([
    [
      '3.0.0',
      { notes: ['kept', 'Warning: The state of this run is not on disk yet, because b cannot save it'] },
    ],
    ['this release', { notes: ['kept', 'in any words'], saveNote: 'in any words' }],
  ])('is stored without the note that a later coordinator of %s cannot save it', async (_release, fields) => {
    const { a, b, finish, pass } = cluster();
    const answer = b.answerStatus.bind(b);
    vi.spyOn(b, 'answerStatus').mockImplementation(async (message) => {
      const reply = await answer(message);
      return reply.page ? { ...reply, page: { ...reply.page, ...fields } } : reply;
    });
    await finish(a.start(startRequest()));
    await finish(b.resume({ plan: startRequest().plan, force: false }));
    await pass(100);
    expect(a.own.find(ID)?.notes).toEqual(['kept']);
    expect(a.own.find(ID)).not.toHaveProperty('saveNote');
  });
});
