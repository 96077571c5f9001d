/** The type check of `npm run check`. The next build reuses its result. */
import { withLock } from './lib/lock.ts';
import { BUILD_LOCK, main } from './lib/project.ts';
import { checkTypes } from './lib/types.ts';

await main(() => withLock(BUILD_LOCK, checkTypes));
