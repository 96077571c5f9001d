import { agentBackend } from '../../../src/agent/backends/rpc.ts';
import { type Adapters, SYSTEM_ADAPTERS } from '../../../src/agent/start/system-adapters.ts';
import { HistoryRecorder } from '../../../src/runtime/history/recorder.ts';
import type { Agent } from './agent.ts';
import { shippedHandlers } from './handlers.ts';
import { fakeRunner } from './programs.ts';

/** Each fake takes the real arguments, but returns only the members that a simulated agent uses. */
type Fakes = { [Name in keyof Adapters]: (...args: Parameters<Adapters[Name]>) => unknown };

const nothing = async (): Promise<void> => undefined;

/** Gives an agent the simulated platform and fake scripts. It has no servers, because the simulation calls it directly. */
export function simulatedAdapters(agent: Agent): Adapters {
  const { workloads } = agent.host;
  const adapters: Fakes = {
    createSettings: SYSTEM_ADAPTERS.createSettings,
    platform: () => agent.process,
    lockStateDirectory: async () => ({ release() {} }),
    readBootId: () => `boot ${agent.host.machine.boots}`,
    // A simulated agent is never asked to stop, so its temporary tags would not end.
    readInitId: () => undefined,
    createHistory: ({ stores: _stores, ...parts }) => new HistoryRecorder(parts),
    createHostFeatures: (host, sources) => {
      agent.problems = sources.problems;
      const idle = { operations: {} };
      const parts = {
        runner: { ...fakeRunner(agent), balancers: () => [], stop: nothing, abort: nothing },
        renderers: {
          ...idle,
          balancers: () => [],
          balancerUnits: async () => new Map(),
          stoppedUnit: async () => agent.host.stoppedUnit,
          start: nothing,
          stop: nothing,
        },
        handlers: { ...idle, runs: { callingRun: () => undefined, sparedRunsEnded: nothing } },
        dns: idle,
        consul: { ...idle, stop: nothing },
        health: idle,
        why: idle,
        jobSystem: { beginShutdown() {}, close() {} },
        network: { addresses: () => [], listeningPorts: async () => [] },
        ...shippedHandlers(agent, host, sources),
      };
      return Object.assign(parts, ...workloads.map((one) => one.hostFeatures?.(agent, host, sources)));
    },
    startServers: async ({ end, config }, features) => {
      agent.features = features;
      const backend = agentBackend({
        ...features.host,
        features,
        counters: () => new Map(),
        onLeft: () => end(0),
      });
      agent.backend = backend;
      await features.renderers.start(config.renderers);
      return { backend, mdns: undefined, server: { close: () => agent.closeRpc() } };
    },
    holdPort: () => nothing,
  };
  return Object.assign(adapters, ...workloads.map((one) => one.adapters?.(agent)));
}
