import type { Scenario } from './randomized/scenario.ts';

/** A bug that a randomized run found, with its shrunk scenario and its cause. */
export interface Regression {
  readonly what: string;
  readonly scenario: Scenario;
}

/** Scenarios that once violated an invariant. Each keeps the seed that found the bug. */
export const REGRESSIONS: readonly Regression[] = [
  {
    what: 'a node that lost a vote over its name in the calm was asked for its members while it was down',
    scenario: {
      seed: 3397,
      size: 2,
      profile: 'lan',
      encrypted: false,
      protocols: [5],
      maxQueueDepth: 4096,
      chaosMs: 93528,
      steps: [
        {
          at: 7270,
          action: {
            type: 'crash',
            node: 'n1',
            disk: 'lost',
            powerLoss: false,
            newAddress: false,
            restartAfterMs: 22333,
          },
        },
        { at: 23562, action: { type: 'arrive', node: 'n3' } },
        {
          at: 26048,
          action: {
            type: 'crash',
            node: 'n3',
            disk: 'lost',
            powerLoss: false,
            newAddress: true,
            restartAfterMs: 62480,
          },
        },
        { at: 26048, action: { type: 'pause', node: 'n2', forMs: 64980 } },
        { at: 31701, action: { type: 'query', node: 'n3', only: ['n2'], relayFactor: 2 } },
        { at: 42850, action: { type: 'clock-rate', node: 'n2', rate: 1.1939858312898075, forMs: 45370 } },
        { at: 47183, action: { type: 'clock-step', node: 'n1', ms: 14879 } },
        {
          at: 63918,
          action: {
            type: 'crash',
            node: 'n1',
            disk: 'kept',
            powerLoss: false,
            newAddress: false,
            restartAfterMs: 14333,
          },
        },
        { at: 67578, action: { type: 'clock-rate', node: 'n3', rate: 0.8722265003783479, forMs: 10545 } },
        { at: 75698, action: { type: 'pause', node: 'n2', forMs: 5394 } },
        {
          at: 75793,
          action: {
            type: 'weather',
            weather: {
              loss: 0.030278005267727035,
              tailMs: 34.46830590444454,
              duplicate: 0.07935944984989068,
              streamHalfOpen: 0.1498228286329495,
            },
            forMs: 8280,
          },
        },
      ],
      finale: ['move'],
    },
  },
  {
    what: 'the disk was asked for events that came within the last half second',
    scenario: {
      seed: 5669,
      size: 7,
      profile: 'lan',
      encrypted: true,
      protocols: [5],
      maxQueueDepth: 4096,
      chaosMs: 58468,
      steps: [
        {
          at: 3487,
          action: {
            type: 'weather',
            weather: {
              loss: 0.28425282850354033,
              tailMs: 74.52427238983351,
              duplicate: 0.12395413665757818,
              mtuBytes: 869,
              streamLatencyMs: 585.2814112273126,
            },
            forMs: 45520,
          },
        },
        { at: 7137, action: { type: 'arrive', node: 'n8' } },
        { at: 13823, action: { type: 'leave', node: 'n5' } },
        { at: 19525, action: { type: 'partition', kind: 'mute', nodes: ['n4'], forMs: 17009 } },
        { at: 20617, action: { type: 'clock-rate', node: 'n5', rate: 0, forMs: 15000 } },
        { at: 36747, action: { type: 'query', node: 'n4', only: ['n2'], relayFactor: 0 } },
        {
          at: 39783,
          action: { type: 'partition', kind: 'separate', nodes: ['n5', 'n1', 'n4', 'n8'], forMs: 18549 },
        },
        { at: 47394, action: { type: 'clock-rate', node: 'n1', rate: 1.118857582857445, forMs: 7444 } },
        { at: 50576, action: { type: 'query', node: 'n8', only: [], relayFactor: 1 } },
        { at: 51179, action: { type: 'partition', kind: 'separate', nodes: ['n2'], forMs: 3337 } },
        { at: 52352, action: { type: 'user-event', node: 'n3', count: 14, bytes: 150 } },
      ],
      finale: ['leave'],
    },
  },
  {
    what: 'an asker that was stopped over the deadline of its query took the answers that waited in its sockets',
    scenario: {
      seed: 23868,
      size: 1,
      profile: 'local',
      encrypted: false,
      protocols: [5],
      maxQueueDepth: 4096,
      chaosMs: 27937,
      steps: [
        { at: 5955, action: { type: 'weather', weather: { jitterMs: 116.8603272983019 }, forMs: 2871 } },
        { at: 7915, action: { type: 'query', node: 'n1', only: ['n1', 'n2', 'n3'], relayFactor: 1 } },
        { at: 7937, action: { type: 'pause', node: 'n1', forMs: 2000 } },
      ],
      finale: [],
    },
  },
  {
    what: 'a member whose leave took longer than its time away was never started again, by a fault of the campaign',
    scenario: {
      seed: 2009981,
      size: 1,
      profile: 'lan',
      encrypted: false,
      protocols: [5],
      maxQueueDepth: 4096,
      chaosMs: 47224,
      steps: [
        { at: 35393, action: { type: 'clock-rate', node: 'n1', rate: 0, forMs: 11007 } },
        { at: 42002, action: { type: 'leave', node: 'n1', returnAfterMs: 2067, newAddress: false } },
      ],
      finale: [],
    },
  },
];
