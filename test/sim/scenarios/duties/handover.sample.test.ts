import { describeHandovers } from './handovers.ts';
import { LEASES } from './started.ts';

describeHandovers(LEASES);
