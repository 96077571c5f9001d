/** The type check of `npm run check`. The next build reuses its result. */
import { withLock } from './lib/lock.mjs';
import { BUILD_LOCK, main } from './lib/project.mjs';
import { checkTypes } from './lib/types.mjs';

await main(() => withLock(BUILD_LOCK, checkTypes));
