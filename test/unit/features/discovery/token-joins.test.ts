import { describe, expect, it } from 'vitest';
import { tokenJoinFeature } from '../../../../src/features/discovery/token-joins.ts';

function problemsOf(state) {
  const host = { topics: { requests: () => ({ serve: () => undefined }) } };
  return tokenJoinFeature(host, { hasFailedJoin: false, hasLostPeers: false, ...state }).problems();
}

describe('the advice for a node without peers', () => {
  const setAside = ['belonged to web1', 'give a container a fixed --hostname'];

  it.each([
    [{ hasLostPeers: true }, 'its saved peers are missing', "run 'reeve join ADDRESS'"],
    [{ formerName: 'web1' }, ...setAside],
    [{ formerName: 'web1', hasLostPeers: true }, ...setAside],
    [{ hasFailedJoin: true, formerName: 'web1', hasLostPeers: true }, 'has failed', "repeat 'reeve join'"],
  ])('names the cause and the next step for %j', (state, cause, step) => {
    expect(problemsOf(state)).toMatchObject([
      { what: 'alone', text: expect.stringContaining(cause), next: expect.stringContaining(step) },
    ]);
  });

  it('is absent if the node has never joined a cluster', () => {
    expect(problemsOf({})).toEqual([]);
  });
});
