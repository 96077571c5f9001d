import { exitProcess, processContext, rawArgs } from '../src/cli/context.ts';
import { main } from '../src/cli/main.ts';
import { disableDebuggerSignal } from '../src/cli/no-debugger.ts';

disableDebuggerSignal();

// main() has flushed all output. Exit explicitly so that handles left open by a command cannot keep the process alive.
void main(rawArgs(), processContext()).then(exitProcess);
