// npm run bench -- order [--rounds 20 --seed 1]

import { parseArgs } from 'node:util';
import { measureOrder, ORDER_SCENARIOS } from './order-measure.ts';

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '20' }, seed: { type: 'string', default: '1' } },
});

const print = (...cells: readonly (string | number)[]) => process.stdout.write(`| ${cells.join(' | ')} |\n`);

print('Scenario', 'Deliveries', 'Overtaken', 'Held', 'In vain');
for (const [name, scenario] of Object.entries(ORDER_SCENARIOS)) {
  const { deliveries, overtaken, held, timedOut } = measureOrder(
    scenario,
    Number(values.rounds),
    Number(values.seed),
  );
  print(name, deliveries, overtaken, held, timedOut);
}
