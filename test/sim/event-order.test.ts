import { describe, expect, it } from 'vitest';
import { measureOrder, ORDER_SCENARIOS } from '../bench/propagation/order-measure.ts';

describe('user events in a cluster', () => {
  it('stay in order in a burst with packet loss', () => {
    const figures = measureOrder(ORDER_SCENARIOS['bursts of 100, 10 % loss'], 2, 1);
    expect(figures).toMatchObject({ deliveries: 2_400, overtaken: 0 });
    expect(figures.held).toBeGreaterThan(0);
  });

  it.each([
    'a new host joins',
    'a host stops and returns',
    'a host crashes and returns',
    'half are Serf agents',
  ] as const)('stay in order, and never wait in vain, if %s', (name) => {
    expect(measureOrder(ORDER_SCENARIOS[name], 2, 1)).toMatchObject({ overtaken: 0, timedOut: 0 });
  });

  it('arrive after a gap that nothing fills', () => {
    const figures = measureOrder(ORDER_SCENARIOS['a host with a higher clock joins'], 1, 1);
    expect(figures.timedOut).toBeGreaterThan(0);
    expect(figures.deliveries).toBeGreaterThanOrEqual(12 * 12);
  });
});
