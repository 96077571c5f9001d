import { testStoredState } from './releases-state.ts';

// The first and the latest release with each kind of state. The slow tier has the releases between them.
testStoredState('127.28.68', (releases) =>
  releases.filter((_, at) => at === 0 || at === releases.length - 1),
);
