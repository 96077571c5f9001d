import { testStoredState } from './releases-state.ts';

testStoredState('127.28.168', (releases) => releases.slice(1, -1));
