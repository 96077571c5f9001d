/** What `reeve sim` uses, in one module, so that it is loaded at once and only then. */
export { makePlan } from '../plan/make-plan.ts';
export { readScenario } from '../plan/read-scenario.ts';
export { resultsPage, resultsPicture } from '../report/page.ts';
export { resultsOf } from '../report/results.ts';
export { resultsText } from '../report/text.ts';
export { Simulation } from './simulation.ts';
