// npm run bench -- order [--rounds 20 --seed 1]

import { parseArgs } from 'node:util';
import { measureOrder, ORDER_SCENARIOS } from './order-measure.ts';

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '20' }, seed: { type: 'string', default: '1' } },
});

console.table(
  Object.fromEntries(
    Object.entries(ORDER_SCENARIOS).map(([name, scenario]) => [
      name,
      measureOrder(scenario, Number(values.rounds), Number(values.seed)),
    ]),
  ),
);
