import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';

/**
 * Gives the fast suites the same paths, file modes and time zone on every machine. A test of another umask or time zone
 * sets the value itself. Tests with real agents keep the machine's settings.
 */

// reeve resolves symlinks, so its messages and the arguments of its scripts contain real paths.
process.env['TMPDIR'] = realpathSync(tmpdir());
process.env['TZ'] = 'UTC';
process.umask(0o022);
