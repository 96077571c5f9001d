import type { Mutation } from './mutation.ts';

/** Bugs in the services and the maintenance mode of one host. */
export const LOCAL_STATE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'services: a restarted member does not take its incarnation from the clock',
    scenarios: 'services',
    file: 'src/agent/start/node.ts',
    from: 'lastIncarnation: incarnationAt(wall)',
    to: 'lastIncarnation: 0',
  },
  {
    name: 'services: a reply does not wait for the disk',
    scenarios: 'local-state',
    file: 'src/features/services/local/store.ts',
    from: 'this.#change = change;',
    to: '',
  },
  {
    name: 'maintenance: the end of maintenance is not saved',
    scenarios: 'local-state',
    file: 'src/features/maintenance/maintenance.ts',
    from: 'this.#parts.tags.keep(new Map());\n    void this.#store.save();',
    to: 'this.#parts.tags.keep(new Map());',
  },
];
